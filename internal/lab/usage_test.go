package lab_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// startSized starts a lab with twelve VMs, of which HV1 has six, and NTLM over HTTP.
func startSized(t *testing.T) *lab.Lab {
	t.Helper()
	l, err := lab.Start(lab.Options{
		Spec: model.Default(model.Quick()).Sized(12, 2), Dir: t.TempDir(), Logger: log.NewNopLogger(), Memory: virtual.Network(), Scheme: config.NTLM, WinRM: config.HTTP,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

// winRM returns a client for a machine of such a lab. role is READER or OPERATOR.
func winRM(t *testing.T, l *lab.Lab, machine, role, suffix string) *wsman.Client {
	t.Helper()
	password := exported(t, l, role+"_PASSWORD")
	c, err := wsman.New(wsman.Options{
		Addresses: []string{"http://" + l.Address(machine)}, Scheme: wsman.NTLM, Username: `CORP\` + exported(t, l, role+"_USER") + suffix,
		Password: func() (string, error) { return password, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestOnlyAQueryByKeySparesTheOtherObjects(t *testing.T) {
	t.Parallel()
	l := startSized(t)
	c := winRM(t, l, "HV1", "READER", "")
	var id string
	l.With(func(m *model.Model) { id = m.VM("SQL01").ID })
	const hyperV, cluster = "root/virtualization/v2", "root/MSCluster"
	for _, q := range []struct {
		namespace, from string
		searched        int64
	}{
		{hyperV, "Msvm_SummaryInformation WHERE InstanceID = 'Microsoft:" + id + "'", 1},
		{hyperV, "Msvm_SummaryInformation WHERE Name = '" + id + "'", 6},
		{hyperV, "Msvm_ComputerSystem WHERE name = '" + id + "'", 1},
		{hyperV, "Msvm_ComputerSystem WHERE ElementName = 'SQL01'", 7},
		{cluster, "MSCluster_Resource WHERE Name = 'Virtual Machine SQL01'", 1},
		{cluster, "MSCluster_Resource WHERE Type = 'Virtual Machine' AND OwnerGroup = 'SQL01'", 26},
	} {
		before := l.Usage()
		found, err := c.All(t.Context(), q.namespace, "SELECT Name FROM "+q.from)
		got := l.Usage().Since(before).Sum(meter.Key{Machine: "HV1", Kind: meter.WMI})
		if err != nil || len(found) != 1 || got.Times != 1 || got.Objects != 1 || got.Searched != q.searched {
			t.Errorf("%s: %d objects, %v, %+v; want one query that searches %d objects and finds one", q.from, len(found), err, got, q.searched)
		}
	}
	// One of several keys does not name an instance.
	before := l.Usage()
	_, err := c.All(t.Context(), hyperV, "SELECT SystemName FROM Msvm_KvpExchangeComponent WHERE SystemName = '"+id+"'")
	if got := l.Usage().Since(before).Sum(meter.Key{}).Searched; err != nil || got != 6 {
		t.Errorf("a query with one of four keys searched %d objects, %v; want 6", got, err)
	}
}

func TestUsageShowsAnAccountApartFromItsTwin(t *testing.T) {
	t.Parallel()
	l := startSized(t)
	for suffix, queries := range map[string]int64{"": 1, lab.Twin: 3} {
		c := winRM(t, l, "HV1", "READER", suffix)
		for range queries {
			if _, err := c.All(t.Context(), "root/MSCluster", "SELECT Name FROM MSCluster_Node"); err != nil {
				t.Fatal(err)
			}
		}
		u, user := l.Usage(), exported(t, l, "READER_USER")+suffix
		got, logins := u.Sum(meter.Key{User: user, Kind: meter.WMI}), u.Sum(meter.Key{User: user, Kind: meter.WinRMLogin}).Times
		if got.Times != queries || got.Requests != 2*queries || got.Objects != 2*queries || got.Bytes == 0 || logins == 0 {
			t.Errorf("%s: %+v and %d logins, want %d queries with two requests and two objects each", user, got, logins, queries)
		}
	}
	if got := l.Usage().Sum(meter.Key{Machine: "HV1", Kind: meter.WinRMConnection}).Times; got < 2 {
		t.Errorf("%d connections, want at least one for each account", got)
	}
	_, body := servetest.Request(t, "GET", l.ControlURL()+"/usage", "")
	want := `{"machine":"HV1","user":"hv-reader-2","kind":"wmi","class":"MSCluster_Node","text":"SELECT Name FROM MSCluster_Node","times":3,`
	if !strings.Contains(body, want) {
		t.Errorf("/usage lacks %s: %s", want, body)
	}
}

func TestDelaysChangeWhileTheLabRuns(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l := startSized(t)
		c := winRM(t, l, "SQL01", "READER", "")
		query := func(limit time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			_, err := c.All(ctx, "root/cimv2", "SELECT Name FROM Win32_ComputerSystem")
			return err
		}
		for _, delays := range []string{"query=1h", "request=1h"} {
			if code, body := servetest.Request(t, "PUT", l.ControlURL()+"/delays", delays+"\n"); code != http.StatusNoContent {
				t.Fatalf("PUT /delays %s = %d %s", delays, code, body)
			}
			if err := query(100 * time.Millisecond); !errors.Is(err, context.DeadlineExceeded) && wsman.Reason(err) != "timeout" {
				t.Errorf("a query with %s = %v, want a time-out", delays, err)
			}
			l.SetDelays(meter.Instant())
			if err := query(time.Minute); err != nil {
				t.Errorf("a query after %s: %v", delays, err)
			}
		}
		if got := l.Usage().Sum(meter.Key{Kind: meter.WMI}); got.Abandoned > 2 || got.Requests-got.Abandoned != 2 {
			t.Errorf("%+v, want two answered requests and at most two abandoned ones", got)
		}
		if code, body := servetest.Request(t, "PUT", l.ControlURL()+"/delays", "fast"); code != 400 || !strings.Contains(body, meter.Syntax) {
			t.Errorf("PUT /delays fast = %d %s, want 400 and the syntax", code, body)
		}
	})
}
