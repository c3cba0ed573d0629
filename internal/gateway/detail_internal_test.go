package gateway

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
)

// TestATimeoutIsDescribedByItsStage, not by the chain of errors that an operator would have to read twice.
func TestATimeoutIsDescribedByItsStage(t *testing.T) {
	t.Parallel()
	failed := func(cause dial.Reason, err error) error {
		return fmt.Errorf("read service X: %w", &wsman.Error{Op: "enumerate Win32_Service", Address: "sql01:5986", Cause: cause, Err: err})
	}
	for want, err := range map[string]error{
		"sql01:5986: connected, but the TLS handshake timed out":                failed(dial.TLSTimeout, context.DeadlineExceeded),
		"read service X: sql01:5986: enumerate Win32_Service: access is denied": failed(dial.Permission, errors.New("access is denied")),
	} {
		if got := detail(err); got != want {
			t.Errorf("detail(%v) = %q, want %q", err, got, want)
		}
	}
}
