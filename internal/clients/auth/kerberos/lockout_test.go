package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// refusingKDC answers every request with one error, and counts them.
func refusingKDC(t *testing.T, code int32) (address string, asked *atomic.Int64) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	e := messages.NewKRBError(types.NewPrincipalName(nametype.KRB_NT_SRV_INST, "krbtgt/"+kdctest.Name), kdctest.Name, code, "")
	answer, err := e.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	asked = new(atomic.Int64)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			asked.Add(1)
			var head [4]byte
			if _, err := io.ReadFull(c, head[:]); err == nil {
				_, _ = io.CopyN(io.Discard, c, int64(binary.BigEndian.Uint32(head[:])))
			}
			_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer...))
			_ = c.Close()
		}
	}()
	t.Cleanup(func() { _ = l.Close(); <-done })
	return l.Addr().String(), asked
}

func TestARefusedSecretIsNotShownToTheKDCAgain(t *testing.T) {
	t.Parallel()
	address, asked := refusingKDC(t, errorcode.KDC_ERR_PREAUTH_FAILED)
	var pass atomic.Value
	pass.Store("wrong")
	k, err := newKDC(Options{
		Username: "hv-reader", ConfigFile: kdcConfig(t, address), Lockout: lockout.New(lockout.Domain, log.NewNopLogger()),
		Password: func() (string, error) { return pass.Load().(string), nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	for range 10 {
		_, err := k.requestTGT(t.Context())
		var e *Error
		if !errors.As(err, &e) || e.Cause != WrongSecret {
			t.Fatalf("requestTGT says %v, want %v", err, WrongSecret)
		}
	}
	if n := asked.Load(); n != 1 {
		t.Errorf("the KDC was asked %d times with one wrong password", n)
	}
	pass.Store("another")
	if _, err := k.requestTGT(t.Context()); err == nil {
		t.Error("a refusing KDC gave a ticket")
	}
	if n := asked.Load(); n != 2 {
		t.Errorf("the KDC was asked %d times with two passwords", n)
	}
}

func TestARefusalThatIsNotAboutTheSecretHoldsNothingBack(t *testing.T) {
	t.Parallel()
	address, asked := refusingKDC(t, errorcode.KDC_ERR_SVC_UNAVAILABLE)
	k, err := newKDC(Options{
		Username: "hv-reader", ConfigFile: kdcConfig(t, address), Lockout: lockout.New(lockout.Domain, log.NewNopLogger()),
		Password: password(secret),
	})
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if _, err := k.requestTGT(t.Context()); err == nil {
			t.Fatal("a KDC that cannot serve gave a ticket")
		}
	}
	if n := asked.Load(); n != 3 {
		t.Errorf("the KDC was asked %d times, want 3", n)
	}
}

func TestCorrectedSecretIsUsedWithinSeconds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := &counting{life: time.Hour, err: &Error{Cause: WrongSecret}}
		c := kept(t, k)
		if _, err := c.get(t.Context(), spn); err == nil {
			t.Fatal("a ticket came from nowhere")
		}
		k.fail(nil)
		time.Sleep(2*silentRetry + 2*time.Second)
		synctest.Wait()
		must(t, c)
	})
}

// hangingKDC requests a proof of the password, and does not answer it. It counts the proofs.
func hangingKDC(t *testing.T, proofs *atomic.Int64) (address string) {
	t.Helper()
	l := virtual.Port(t, wire.Answering)
	answer := refusedWith(t, types.ETypeInfo2Entry{EType: 18, Salt: "s"})
	var work sync.WaitGroup
	work.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			work.Go(func() {
				defer c.Close()
				var head [4]byte
				if _, err := io.ReadFull(c, head[:]); err != nil {
					return
				}
				request := make([]byte, binary.BigEndian.Uint32(head[:]))
				if _, err := io.ReadFull(c, request); err != nil {
					return
				}
				var login messages.ASReq
				if err := login.Unmarshal(request); err != nil {
					t.Error(err)
				}
				if slices.ContainsFunc(login.PAData, func(p types.PAData) bool { return p.PADataType == patype.PA_ENC_TIMESTAMP }) {
					proofs.Add(1)
					_, _ = io.Copy(io.Discard, c) // until the client leaves
					return
				}
				_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer...))
			})
		}
	})
	t.Cleanup(func() { _ = l.Close(); work.Wait() })
	return l.Addr().String()
}

// TestASilentKDCMayHaveCountedThePassword: each domain controller that gets a wrong password counts it, even if it does not answer in time.
// So only one of them gets a password that nobody has accepted yet, and only once.
func TestASilentKDCMayHaveCountedThePassword(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var proofs atomic.Int64
		k, err := newKDC(Options{
			Username: "hv-reader", ConfigFile: kdcConfig(t, hangingKDC(t, &proofs)+"\n  kdc = "+hangingKDC(t, &proofs)),
			Lockout: lockout.New(lockout.Domain, log.NewNopLogger()), Password: password("wrong"),
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		if _, err := k.requestTGT(ctx); err == nil {
			t.Error("a KDC that hangs gave a ticket")
		}
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			_, err = k.requestTGT(ctx)
			cancel()
			var e *Error
			if !errors.As(err, &e) || e.Cause != Silent || !strings.Contains(err.Error(), "did not answer the login; the password may be wrong") {
				t.Errorf("requestTGT says %v", err)
			}
		}
		if n := proofs.Load(); n != 1 {
			t.Errorf("the KDCs got the password %d times, want 1", n)
		}
	})
}
