package config

import (
	"fmt"
	"slices"
)

// Waives reports whether the policy has approved permanently what G32 and G36 would ask about a rung. That takes both the mode act and the
// rung's own entry. In any other policy, the entry only says how far the rung may go.
func (p *Policy) Waives(rung string) bool {
	r, _ := RungNamed(rung)
	return p.Mode == Act && p.ListsAct(rung) && !r.Gentle
}

// Waiver is a rung whose approvals a policy waives.
type Waiver struct{ Policy, Rung string }

// Risks names what the waiver accepts.
func (w Waiver) Risks() string {
	if w.Rung == RungRestartService {
		return "a long rollback (G36)"
	}
	return "a Windows update (G32) and a long rollback (G36)"
}

// Waivers lists those that apply to a VM.
func (c *Config) Waivers(cl *Cluster, vm *VirtualMachine) (list []Waiver) {
	if !vm.CanHave("hang") { // it has only other services, which G32 and G36 do not protect
		return nil
	}
	for rung := range byName(c.AllowedRungs(cl, vm)) {
		if c.Policy(vm).Waives(rung) {
			list = append(list, Waiver{Policy: vm.Policy, Rung: rung})
		}
	}
	return list
}

// WaiverWarnings is the part of Warnings that names each waiver that applies to a VM.
func (c *Config) WaiverWarnings() (list []string) {
	for _, cl := range c.Clusters {
		for _, vm := range cl.VirtualMachines {
			for _, w := range c.Waivers(cl, vm) {
				list = append(list, fmt.Sprintf(`receiver.policies.%s: "mode: act" with "%s: act" in rungs waives the approval for %s; `+
					`to keep it, set "mode: propose", and list each allowed action in rungs`, w.Policy, w.Rung, w.Risks()))
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}
