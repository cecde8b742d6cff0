package joblog

import (
	"os"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

func logOf(t *testing.T, text string) Log {
	t.Helper()
	log, err := ReadLog(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return log
}

// TestLinesOfOtherPrograms reads each "kind|text" of a file, alone and inside a log.
// The texts are written after the programs' messages; kinds are model-labelled.
func TestLinesOfOtherPrograms(t *testing.T) {
	data, err := os.ReadFile("testdata/lines.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		want, text, _ := strings.Cut(strings.ReplaceAll(line, `\n`, "\n"), "|")
		if alone, inside := outcome.Read(text), logOf(t,
			"loaded 3 shards\n"+text+"bye\n").Reading; alone.Kind != want || inside.Kind != want {
			t.Errorf("%q is %s alone and %s in a log, want %s", text, alone.Kind, inside.Kind, want)
		}
	}
}

func TestWarningsHaveSizesAndAreNoEvidence(t *testing.T) {
	for text, want := range map[string]string{
		"memory mapping failed with OOM on device 1 while trying to map 2048 bytes (free: 1024, total: 8192).":          `{"Kind":"oom","Tried":2048,"Total":8192,"Free":1024}`,
		"OutOfMemoryError: out of resource: mm Required: 4096 Hardware limit:1024 Reducing block sizes":                 `{"Kind":"env_fault","Tried":4096,"Allowed":1024}`,
		"Can't reduce memory use below 1.00KiB (1024 bytes) by rematerialization; only reduced to 2.00KiB (2048 bytes)": `{"Kind":"oom_xla","Tried":2048,"Allowed":1024}`,
	} {
		if r := outcome.Read(text); brief(r) != want || r.IsRefused() {
			t.Errorf("%q: %s, evidence: %v", text, brief(r), r.IsRefused())
		}
		if r := outcome.Read(text + "\nKilled\n"); r.Kind != outcome.KindHostOOMKill {
			t.Errorf("%q hides the kill after it: %s", text, r.Kind)
		}
	}
}

func TestTheFailureThatEndedTheRunCounts(t *testing.T) {
	const (
		refusal = "CUDA out of memory. Tried to allocate 2.00 GiB (GPU 0; 8.00 GiB total capacity; 7.00 GiB already allocated; 0 bytes free; 7.50 GiB reserved in total by PyTorch)\n"
		goesOn  = "retrying with half the samples\nstep 1\nstep 2\n"
		kill    = "slurmstepd: error: Detected 1 oom_kill event in StepId=7.0. Some of the step tasks have been OOM Killed.\n"
	)
	for _, c := range []struct {
		text, kind    string
		line, through int
	}{
		{refusal + goesOn + kill, outcome.KindHostOOMKill, 5, 1},
		{strings.Join(strings.Split(refusal+goesOn+kill, ""), "\x00"), outcome.KindHostOOMKill, 5, 1},
		{refusal + kill, outcome.KindOOM, 1, 0},
		{refusal + "step 1\nstep 2\nstep 3\nKilled\n", outcome.KindHostOOMKill, 5, 1},
		{refusal + "falling back to the CPU\n" + kill, outcome.KindHostOOMKill, 3, 1},
		{refusal + "Moving the model to CPU\nrun.sh: line 4: 77 Killed   python a.py\n", outcome.KindHostOOMKill, 3, 1},
		{refusal + "continuing without the GPU\nOut of memory: Killed process 77 (python)\n", outcome.KindHostOOMKill,
			3, 1},
		{refusal + "skipping it\nRuntimeError: DefaultCPUAllocator: not enough memory: you tried to allocate " +
			"9000000000 bytes.\n", outcome.KindHostOOM, 3, 1},
		{refusal + "skipping it\nJOB 7 CANCELLED AT 10:00 DUE TO TIME LIMIT\nKilled\n", outcome.KindOOM, 1, 0},
		{refusal + "retrying\n" + strings.Replace(refusal, "2.00", "1.50", 1) + "Killed\n", outcome.KindOOM, 3, 0},
		{"RuntimeError: CUDA error: out of memory\nrank 1: Signal 9 (SIGKILL) received\n", outcome.KindNoSize, 1, 0},
		{"start\nstep 1\nworker failed: too little VRAM\n", outcome.KindUnrecognised, 3, 0},
	} {
		if log := logOf(t, c.text); log.Reading.Kind != c.kind || log.Line != c.line || log.LivedThrough != c.through {
			t.Errorf("%q: %+v", c.text, log)
		}
	}
}

func TestKillAfterAnErrorIsNoted(t *testing.T) {
	log := logOf(t, "CUDA out of memory. Tried to allocate 2.00 GiB\nwriting a report\nslurmstepd: error: Detected 1 oom_kill event in StepId=7.0.\n")
	if log.Reading.Kind != outcome.KindTruncated || log.HostKill != 3 {
		t.Errorf("%+v", log)
	}
}

func TestHAMiLimitExplainsAFullCard(t *testing.T) {
	const (
		newer = "[HAMI-core ERROR (pid:7 thread=1 allocator.c:53)]: Device 1 OOM 9000000000 / 8589934592\n"
		older = "[4pdvGPU ERROR (pid:7 thread=1 limit.c:277)]: device OOM encountered: usage=9500000000 limit=8589934592\n"
		full  = "CUDA out of memory. Tried to allocate 2.00 GiB (GPU 0; 8.00 GiB total capacity; 7.00 GiB already allocated; 0 bytes free; 7.50 GiB reserved in total by PyTorch)\n"
	)
	later := strings.Repeat("working\n", 1000)
	for i, c := range []struct {
		text   string
		isHAMi bool
	}{
		{older + "Killed\n", true},
		{newer + full, true},
		{full + older, true},
		{newer + later + full, true},
		{newer + "RuntimeError: CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate(handle)`\n", true},
		{newer + "RESOURCE_EXHAUSTED: Out of memory while trying to allocate 2147483648 bytes.\n", true},
		{newer + later + strings.Replace(full, "8.00", "9.00", 1), false},
		{newer + "[HAMI-core ERROR (pid:7)]: cuMemoryAllocate failed res=2\n" + full, false},
	} {
		r := logOf(t, c.text).Reading
		if got := r.Kind == outcome.KindAtCap && orZero(r.Allowed) == 8<<30 &&
			strings.Contains(Advise(r), "gpumem"); got != c.isHAMi {
			t.Errorf("log %d: %s: %s", i, brief(r), Advise(r))
		}
	}
}
