package main

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/synctest"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// TestInterrupt: Ctrl-C ends a command that waits for input for ever.
func TestInterrupt(t *testing.T) {
	for _, args := range [][]string{{"doctor", "-"}, {"matrix", "expand", "-"}, {"fit", "predict", "-", "--seq-len", "1"}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			in, keyboard := io.Pipe()
			defer keyboard.Close()
			var out, errs bytes.Buffer
			code := make(chan int)
			go func() { code <- program().Run(ctx, args, cli.Streams{In: in, Out: &out, Err: &errs}) }()
			synctest.Wait()
			cancel()
			if got := <-code; got != exitcode.Failed || errs.String() != "fleetctl: interrupted\n" || out.Len() > 0 {
				t.Errorf("%v: exit %d, %q %q", args, got, out.String(), errs.String())
			}
		})
	}
}

// TestInterruptedQuestion: Ctrl-C is not taken for a question that takes too long.
func TestInterruptedQuestion(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out, errs bytes.Buffer
	code := program().Execute(ctx, []string{"quota", "recommend", "--seq-len", "1600..2000", "--server", "none"}, cli.Streams{Out: &out, Err: &errs})
	if code != exitcode.Failed || errs.String() != "fleetctl: interrupted\n" {
		t.Errorf("exit %d, %q", code, errs.String())
	}
}

// TestServes: a service is left the time that it needs.
func TestServes(t *testing.T) {
	for args, want := range map[string]bool{"dev": true, "coordinator": true, "agent": true, "agents": false, "doctor": false, "nosuch": false} {
		if got := program().Serves([]string{args, "--json"}); got != want {
			t.Errorf("%s serves: %v", args, got)
		}
	}
}
