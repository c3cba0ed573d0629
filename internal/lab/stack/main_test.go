package stack

import (
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"
)

// actAs names, in the environment, what this test binary plays when the tests start it as a program of the stage.
const actAs = "HYPERVIGIL_STAGE_ACT_AS"

func TestMain(m *testing.M) {
	if role := os.Getenv(actAs); role != "" {
		act(role)
		return
	}
	goleak.VerifyTestMain(m)
}

// act is a program: it says what it is and serves READY, or ends. The slow one is ready only after GET /release.
func act(role string) {
	fmt.Println("this is", role)
	switch role {
	case "broken":
		fmt.Println("the configuration is bad")
		os.Exit(3)
	case "stubborn":
		signal.Ignore(os.Interrupt)
	}
	var released atomic.Bool
	mux := http.NewServeMux()
	mux.HandleFunc("GET /release", func(http.ResponseWriter, *http.Request) { released.Store(true) })
	mux.HandleFunc("GET /-/ready", func(w http.ResponseWriter, _ *http.Request) {
		if role == "slow" && !released.Load() {
			http.Error(w, "not ready:\n- hold_off ends in 2s", http.StatusServiceUnavailable)
		}
	})
	fmt.Println(http.ListenAndServe(os.Args[1], mux)) // a test's
}
