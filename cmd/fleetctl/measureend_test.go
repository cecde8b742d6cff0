package main

import (
	"strings"
	"testing"
)

// A job ends under measure as it does without.
func TestMeasureLeavesTheEndToTheJob(t *testing.T) {
	const kill = "os.kill(os.getpid(), signal.SIGTERM)\n"
	for name, c := range map[string]struct {
		script string
		code   int
		out    string
	}{
		"a handler that calls the earlier one": {"earlier = signal.getsignal(signal.SIGTERM)\n" +
			"signal.signal(signal.SIGTERM, lambda *a: callable(earlier) and earlier(*a))\n" + kill + "print('checkpoint')", 0, "checkpoint"},
		"a handler only where there is none": {"if signal.getsignal(signal.SIGTERM) is signal.SIG_DFL: signal.signal(signal.SIGTERM, lambda *a: print('own'))\n" + kill, 0, "own"},
		"a handler that was removed again":   {"signal.signal(signal.SIGTERM, signal.signal(signal.SIGTERM, print))\n" + kill + "time.sleep(60)", 143, ""},
		"an expected failure of pytest":      {"def test(): assert False\ntry: test()\nexcept AssertionError as e: sys.last_value, sys.last_traceback = e, e.__traceback__.tb_next", 0, ""},
		"an error in an interactive shell":   {"import code\ncode.InteractiveConsole().push('1/0')", 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			code, out, errs := measureScript(t, "import os, signal, time\n"+steps+c.script, "--no-stacks")
			if code != c.code || !strings.Contains(out, c.out) || !strings.Contains(errs, "boundary   564 MiB") {
				t.Errorf("exit %d\n%s%s", code, out, errs)
			}
		})
	}
}

func TestLibraryErrorIsAnOutOfMemoryOnlyOnAFullCard(t *testing.T) {
	for held, want := range map[string]bool{"3000": false, "24000": true} {
		t.Run(held, func(t *testing.T) {
			_, _, errs := measureScript(t, "import torch\na = torch.hold("+held+")\nraise RuntimeError('cusolver error: CUSOLVER_STATUS_NOT_INITIALIZED')", "--no-stacks")
			if strings.Contains(errs, "out of memory") != want {
				t.Error(errs)
			}
		})
	}
}
