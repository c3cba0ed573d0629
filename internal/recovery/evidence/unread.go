package evidence

import (
	"maps"
	"slices"
)

// A stopped or unreadable SQL Server must not keep the rest of its machine from being recovered. So a proof is complete without it. G33 and
// G11 then hold back the actions that would hit it.

// WithUnread adds why listed instances could not be read. They fail the proof only if the machine has nothing else to recover, or if the
// proof has failed anyway.
func (i Identity) WithUnread(unread map[string]string) Identity {
	if len(unread) == 0 {
		return i
	}
	hasMore := len(unread) < len(i.Binding.Names.Servers) || len(i.Services) > 0
	if hasMore && len(i.Missing) == 0 {
		i.Unread = unread
		return i
	}
	for _, instance := range slices.Sorted(maps.Keys(unread)) {
		i.Missing = append(i.Missing, unread[instance])
	}
	return i
}

// Keeping adds the last healthy state of some instances that the proof could not read. That state must be of the same machine and address.
func (i Identity) Keeping(before Identity, instances []string) Identity {
	if !before.Binding.SameMachine(i.Binding) {
		return i
	}
	for _, instance := range instances {
		_, readNow := i.Baseline[instance]
		base, readBefore := before.Baseline[instance]
		sameAddress := before.Binding.Names.Servers[instance] == i.Binding.Names.Servers[instance]
		if readNow || !readBefore || !sameAddress {
			continue
		}
		i.Baseline = with(i.Baseline, instance, base)
		if name, verified := before.Binding.ServerNames[instance]; verified {
			i.Binding.ServerNames = with(i.Binding.ServerNames, instance, name)
		}
	}
	return i
}

// with is a copy of a map with one more entry.
func with[V any](m map[string]V, key string, value V) map[string]V {
	out := map[string]V{key: value}
	maps.Copy(out, m)
	return out
}

// NeverRead lists the instances of Unread without a healthy state: none was read, or it was too old to keep.
func (i Identity) NeverRead() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(i.Unread)), func(instance string) bool {
		_, known := i.Baseline[instance]
		return known
	})
}
