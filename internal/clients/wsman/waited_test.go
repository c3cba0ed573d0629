package wsman

import (
	"context"
	"errors"
	"testing"
	"time"

	kitlog "github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestWhoWaitsForAnotherLoginWasNotRefused: the timeout of another login is not a rejected password.
func TestWhoWaitsForAnotherLoginWasNotRefused(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for silent, want := range map[string]dial.Reason{"HV1": dial.LoginTimeout, "HV2": dial.Other} {
			s := newFakeServer(t, always(200, fixtureIdentify))
			o := s.options()
			o.Peer, o.Lockout = "HV1", lockout.New(lockout.Domain, kitlog.NewNopLogger())
			c := newClient(t, o)
			password, err := o.Password()
			if err != nil {
				t.Fatal(err)
			}
			if _, err := o.Lockout.Try(t.Context(), silent, password); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			_, err = c.Identify(ctx)
			cancel()
			if got, ok := errors.AsType[*Error](err); !ok || got.Cause != want {
				t.Errorf("%s is silent: %v, want %s", silent, err, want)
			}
		}
	})
}
