package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

const drillReport = "drill/report.json"

// The drill refuses to start until Hypervigil has read the machine.
const (
	drillTries = 60
	drillPause = 5 * time.Second
)

// heal runs Hypervigil for the time of a drill.
func (t trial) heal(ctx context.Context, vm string) error {
	log, err := os.Create(t.path("serve.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	ctx, stop := context.WithCancelCause(ctx)
	serve := command(ctx, t.program, "serve", "--config.file="+t.config(), "--web.listen-address="+t.listen)
	serve.Stdout = log
	serve.Stderr = log
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		stop(fmt.Errorf("serve has ended (%v); see %s", serve.Run(), log.Name()))
	}()
	err = errors.Join(t.drillWhenReady(ctx, vm), context.Cause(ctx))
	stop(nil)
	<-ended
	if err != nil {
		return fmt.Errorf("drill: %w", err)
	}
	report, err := os.ReadFile(t.path(drillReport))
	if err != nil {
		return err
	}
	return healedByHypervigil(report)
}

func (t trial) drillWhenReady(ctx context.Context, vm string) (err error) {
	for range drillTries {
		time.Sleep(drillPause)
		var crashed bool
		crashed, err = t.drill(ctx, vm)
		if crashed || ctx.Err() != nil {
			break
		}
	}
	return err
}

// drill does what the operator does: when the drill asks for the fault, it presses Enter and crashes SQL Server.
func (t trial) drill(ctx context.Context, vm string) (crashed bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := command(ctx, t.program, "drill", "--config="+t.config(), "--receiver.url=http://"+t.listen, "--vm="+vm, "--confirm="+vm,
		"--fault=service-crash", "--load.database="+t.database, "--bound=8m", "--out="+t.path("drill"))
	c.Stdout = nil
	screen, err := c.StdoutPipe()
	if err != nil {
		return false, err
	}
	keyboard, err := c.StdinPipe()
	if err != nil {
		return false, err
	}
	if err := c.Start(); err != nil {
		return false, err
	}
	for lines := bufio.NewScanner(screen); lines.Scan(); {
		fmt.Println(lines.Text())
		if !strings.HasPrefix(lines.Text(), "Press Enter") {
			continue
		}
		crashed = true
		fmt.Fprintln(keyboard)
		if err := command(ctx, t.crash[0], t.crash[1:]...).Run(); err != nil {
			cancel()
			return true, errors.Join(fmt.Errorf("crash SQL Server: %w", err), c.Wait())
		}
	}
	return crashed, c.Wait()
}

// healedByHypervigil asks more than the drill, which also passes if Windows or an operator starts SQL Server.
func healedByHypervigil(report []byte) error {
	var r drill.Report
	if err := json.Unmarshal(report, &r); err != nil {
		return fmt.Errorf("read %s: %w", drillReport, err)
	}
	if len(r.Trials) != 1 {
		return fmt.Errorf("%s has %d trials, want one", drillReport, len(r.Trials))
	}
	got := r.Trials[0]
	if got.Outcome != string(incident.Healed) || got.Acts != drill.ByHypervigil {
		return fmt.Errorf("the crash was not healed by Hypervigil: the result is %q, and %q acted first", got.Outcome, got.Acts)
	}
	return nil
}
