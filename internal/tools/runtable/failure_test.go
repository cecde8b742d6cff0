package runtable

import "testing"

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
