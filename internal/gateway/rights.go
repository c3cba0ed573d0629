package gateway

import (
	"context"
	"errors"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// rights reads what the operator account may do in the guest or, with Via, on that node. It calls no method that changes anything.
func (q *question) rights(ctx context.Context) evidence.Reading[evidence.Rights] {
	if q.query.Via == "" {
		return inGuest(ctx, q.machine.operator, guestRights)
	}
	return onHost(ctx, q.cluster.operators[q.query.Via], q.query.Via, q.nodeRights)
}

// guestRights follow from whether the account is an administrator. By default, only administrators may start and stop a service
// (learn.microsoft.com, "Service Security and Access Rights"), and only they have the privilege to end its process (learn.microsoft.com,
// "Terminate method of the Win32_Process class"). Only a command shows whether somebody has changed these defaults.
func guestRights(g *wmi.Guest, ctx context.Context) (evidence.Rights, error) {
	r, err := g.Rights(ctx, wmi.NamespaceWindows)
	grant := methods(r, wmi.NamespaceWindows)
	if grant.Access == evidence.Granted && !r.Administrator() {
		grant = missing("it is not an administrator there")
	}
	return evidence.Rights{evidence.ControlServices: grant, evidence.EndProcesses: grant}, err
}

// nodeRights reads the rights in Hyper-V and in the cluster.
func (q *question) nodeRights(h *wmi.Host, ctx context.Context, node string) (evidence.Rights, error) {
	r, err := h.Rights(ctx, wmi.NamespaceHyperV)
	if err != nil {
		return nil, err
	}
	vms := methods(r, wmi.NamespaceHyperV)
	if vms.Access == evidence.Granted && node == q.query.Owner {
		vms = q.seesVM(ctx, node)
	}
	if r, err = h.Rights(ctx, wmi.NamespaceCluster); err != nil {
		return evidence.Rights{evidence.ControlVMs: vms, evidence.ChangeCluster: {Why: detail(err)}}, nil
	}
	cluster := methods(r, wmi.NamespaceCluster)
	if cluster.Access == evidence.Granted {
		account := q.gateway.config.Credentials[q.gateway.config.Cluster(q.cluster.name).Operator]
		switch full, known := h.FullAccess(ctx, account.Username); {
		case !known:
			cluster = evidence.Grant{Why: "the cluster does not show whether it has full access, which it may have through a group"}
		case !full:
			cluster = missing("it has no full access to the cluster")
		}
	}
	return evidence.Rights{evidence.ControlVMs: vms, evidence.ChangeCluster: cluster}, nil
}

// seesVM finds out whether the operator account belongs to Hyper-V Administrators. Hyper-V has no read-only role: it shows a VM only to
// those who may control it, and reports no error to others.
func (q *question) seesVM(ctx context.Context, node string) evidence.Grant {
	_, err := q.cluster.operators[node].VirtualMachine(ctx, q.query.VMID)
	if errors.Is(err, wmi.ErrNotFound) { // or the VM has just moved
		if _, err = q.cluster.hosts[node].VirtualMachine(ctx, q.query.VMID); err == nil {
			return missing("it is not a member of Hyper-V Administrators")
		}
	}
	if err != nil {
		return evidence.Grant{Why: detail(err)}
	}
	return evidence.Grant{Access: evidence.Granted}
}

// methods is the right to call methods in a namespace, which every command needs.
func methods(r wmi.Rights, namespace string) evidence.Grant {
	if !r.Methods() {
		return missing("it lacks Execute Methods on " + namespace)
	}
	return evidence.Grant{Access: evidence.Granted}
}

func missing(why string) evidence.Grant { return evidence.Grant{Access: evidence.Missing, Why: why} }
