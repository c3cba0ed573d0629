package gateway

import "golang.org/x/sys/windows/registry"

// machineIDs are the ids of this machine: what Hyper-V gives its guests.
func machineIDs() (ids []string) {
	// Windows uses Parameters, its documentation Parameter.
	for _, path := range []string{
		`SOFTWARE\Microsoft\Virtual Machine\Guest\Parameters`,
		`SOFTWARE\Microsoft\Virtual Machine\Guest\Parameter`,
	} {
		key, err := registry.OpenKey(registry.LOCAL_MACHINE, path, registry.QUERY_VALUE)
		if err != nil {
			continue
		}
		if id, _, err := key.GetStringValue(vmIDName); err == nil && id != "" {
			ids = append(ids, id)
		}
		_ = key.Close() // opened only for reading
	}
	return ids
}
