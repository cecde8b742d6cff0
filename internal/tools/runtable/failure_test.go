package runtable

import (
	"strings"
	"testing"
)

// TestFailureInARemark: the peak of a run that broke off is not fitted as its need.
func TestFailureInARemark(t *testing.T) {
	for text, want := range map[string]Reason{
		"seq_len,peak_gb,error\n700,21,CUDA out of memory. Tried to allocate 2 GiB": OutOfCard,
		`{"seq_len":700,"peak_gb":21,"error":"torch.OutOfMemoryError: no room"}`:    OutOfCard,
		"seq_len,peak_gb,Notes\n700,21,OOM":                                         OutOfCard,
		"seq_len,peak_gb,Notes\n700,21,OOM at batch 2":                              "",
		"seq_len,peak_gb,error\n700,21,0.3":                                         "",
		"seq_len,peak_gb,comment\n700,21,timeout":                                   NotPassed,
		"seq_len,peak_gb\n600,20\n700,21 (killed)":                                  NotPassed,
	} {
		table, err := Read([]byte(text), Options{})
		if err != nil || table.Rows[len(table.Rows)-1].LeftOut != want {
			t.Errorf("%q: %+v, %v", text, table.Rows, err)
		}
	}
	table, err := Read([]byte("seq_len,peak_gb,note\n700,21,OOM"), Options{Columns: []string{"ignore=note"}})
	if err != nil || table.Rows[0].LeftOut != "" {
		t.Errorf("an ignored column: %+v, %v", table.Rows, err)
	}
}

func TestATableOfRunsThatDiedIsNotFitted(t *testing.T) {
	leftOut := func(status string) Reason {
		table, err := Read([]byte("seq_len,peak_gb,status\n700,21,"+status), Options{})
		if err != nil {
			t.Fatalf("%s: %v", status, err)
		}
		return table.Rows[0].LeftOut
	}
	for _, status := range []string{"died", "DIED", "worker_died", "Died (signal 9)", "dead", "Terminated", "SIGKILL",
		"Segmentation fault", "core dumped", "Evicted", "stopped", "stuck", "did not finish", "didn't complete",
		"never finished", "DNF", "unsuccessful", "incomplete", "fatal", "panicked"} {
		if got := leftOut(status); got != NotPassed {
			t.Errorf("%s: got %q", status, got)
		}
	}
	for _, status := range []string{"studied", "measured", "stopped early", "no traceback"} {
		if got := leftOut(status); got != "" {
			t.Errorf("the only status, %s, is left out as %q", status, got)
		}
	}
}

func TestAFailedRunWithoutItsSizeIsLeftOut(t *testing.T) {
	const passed = `{"seq_len":512,"batch":1,"peak_gb":2}` + "\n"
	for text, isLeftOut := range map[string]bool{
		passed + `{"batch":1,"error":"CUDA out of memory. Tried to allocate 6 GiB."}`: true,
		passed + `{"seq_len":900,"error":"ValueError: too long"}`:                     true,
		passed + `{"status":"failed","gpu":"L4"}`:                                     true,
		passed + `{"seq_len":null,"batch":1,"peak_gb":30,"oom":true}`:                 true,
		"seq_len,peak_gb\n512,2\n,OOM":                                                true,
		"seq_len,peak_gb\n512,2\n,4":                                                  false,
		"seq_len,peak_gb,status\n512,2,ok\nmany,4,failed":                             false,
		"seq_len,peak_gb,status\n,4,failed":                                           false,
	} {
		table, err := Read([]byte(text), Options{})
		isNoted := strings.Contains(strings.Join(table.Taken, "\n"), "failed runs without a length")
		if (err == nil) != isLeftOut || isNoted != isLeftOut || (isLeftOut && len(table.SplitGroups()[0].Rows) != 1) {
			t.Errorf("%q: %+v, %v", text, table, err)
		}
	}
}
