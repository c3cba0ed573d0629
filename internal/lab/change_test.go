package lab_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
)

func TestChangesOverHTTP(t *testing.T) {
	t.Parallel()
	l := startLab(t)
	for _, tt := range []struct {
		body string
		code int
		want string
	}{
		{`{"change": "add-vm", "vm": "SQL07"}`, http.StatusOK, `"SQL07/MSSQLSERVER":"127.0.0.1:`},
		{`{"change": "add-vm", "vm": "SQL07"}`, http.StatusBadRequest, "use another name"},
		{`{"change": "remove-vm", "vm": "SQL01"}`, http.StatusOK, "former SQL01"},
		{`{"change": "restore-vm", "vm": "SQL01"}`, http.StatusBadRequest, "use SQL02, SQL03, SQL04, DC01, SQL07"},
		{`{"change": "rename-vm", "vm": "SQL02"}`, http.StatusBadRequest, `needs the field \"to\"`},
		{`{"change": "rename-role", "vm": "SQL02", "to": "sql03"}`, http.StatusBadRequest, "use another name"},
		{`{"change": "rename-node", "node": "HV1", "to": "HV9"}`, http.StatusOK, `"HV9":`},
		{`{"change": "remove-node", "node": "HV1"}`, http.StatusBadRequest, "use HV2, HV3, HV9"},
		{`{"change": "new-address"}`, http.StatusBadRequest, "needs either"},
		{`{"change": "new-password", "account": "sa", "to": "x"}`, http.StatusBadRequest, "use hypervigil, hv-reader"},
		{`{"change": "paint"}`, http.StatusBadRequest, "use add-vm"},
	} {
		code, body := servetest.Request(t, "POST", l.ControlURL()+"/changes", tt.body)
		if code != tt.code || !strings.Contains(body, tt.want) {
			t.Errorf("%s: %d %s, want %d with %s", tt.body, code, body, tt.code, tt.want)
		}
	}
}

func TestAnOldAddressIsSilent(t *testing.T) {
	t.Parallel()
	ostest.NeedDeadPorts(t)
	l := startLab(t)
	const instance = "SQL01/MSSQLSERVER"
	old := l.Address(instance)
	if err := l.Change(model.Change{Kind: model.NewAddress, VM: "SQL01"}); err != nil {
		t.Fatal(err)
	}
	if was, is := knock(t, old, "silent"), knock(t, l.Address(instance), "accepts"); was != "silent" || is != "accepts" {
		t.Errorf("the old address: %s, the new one: %s", was, is)
	}
}
