package preflight_test

import (
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestFullAccessByName: Grant-ClusterAccess gave the operator, who is no administrator, full access to the cluster.
func TestFullAccessByName(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, model.Spec{})
		for sid, known := range map[byte]bool{0x51: true, 0x52: false} { // S-1-5-21-1-2-3-1105 is the operator, and nobody knows the next one
			s.Alter(lab.Alteration{WMI: func(of lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
				switch {
				case of.Class == "mscluster_cluster":
					return property("Security_Descriptor", func(any) any {
						return []byte{
							1, 0, 4, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 20, 0, 0, 0, 2, 0, 44, 0, 1, 0, 0, 0,
							0, 0, 36, 0, 3, 0, 0, 0, 1, 5, 0, 0, 0, 0, 0, 5, 21, 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 3, 0, 0, 0, sid, 4, 0, 0,
						}
					})(list), nil
				case of.Class == "__systemsecurity" && strings.HasPrefix(of.Machine, "HV"):
					return property("rights", func(any) any { return int32(0x23) })(list), nil
				}
				return list, nil
			}})
			r := s.run(t, nil)
			if len(r.Findings) > 0 || known != (len(r.Unchecked) == 0) {
				t.Errorf("account %#x: findings = %s, not checked = %+v", sid, texts(r.Findings), r.Unchecked)
			}
		}
	})
}
