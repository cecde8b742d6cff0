package builtin_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// The peaks are of real runs on an H200 without a cap (internal/memory/fit/testdata/esmfold_h200_runs.jsonl).
func TestWorkspaceConfigMatchesRealRuns(t *testing.T) {
	runs := []struct {
		value             string
		seqLen            int
		reserved, process proto.Bytes
		// slack is the small segment that the model takes for a workspace of no size.
		slack proto.Bytes
	}{
		{value: ":4096:8", seqLen: 256, reserved: 9661579264, process: 10350297088},
		{value: ":0:0", seqLen: 256, reserved: 9625927680, process: 10281091072, slack: 2 * proto.MiB},
		{value: ":16:8", seqLen: 384, reserved: 11528044544, process: 12183207936},
	}
	for _, run := range runs {
		q := question(run.seqLen, 1, 0, "recycles=1")
		q.Env = map[string]string{workloads.WorkspaceVariable: run.value}
		r, err := newAdviser(t).Recommend(q)
		if err != nil {
			t.Fatalf("%s: %v", run.value, err)
		}
		reserved := r.Article[0].Asks * 10 / 11 // the rule asks for a tenth more than the reserved peak
		if reserved < run.reserved || reserved > run.reserved+run.slack {
			t.Errorf("%s: the reserved peak is %s, want %s", run.value, reserved, run.reserved)
		}
		if r.Reserve < run.process || r.Reserve > run.process/100*103 {
			t.Errorf("%s: the reserve is %s for a process that took %s", run.value, r.Reserve, run.process)
		}
		if r.Env[workloads.WorkspaceVariable] != run.value {
			t.Errorf("%s: the answer is for %v", run.value, r.Env)
		}
	}
}

func TestALargeWorkspaceCountsInsideAndOutsideTheAllocator(t *testing.T) {
	ask := func(value string) answer.Recommendation {
		q := question(256, 1, 0)
		q.GPU = "RTX 5090"
		q.Env = map[string]string{workloads.WorkspaceVariable: value, "NVIDIA_TF32_OVERRIDE": "0"}
		r, err := newAdviser(t).Recommend(q)
		if err != nil {
			t.Fatalf("%s: %v", value, err)
		}
		return r
	}
	usual := ask(":4096:8")
	large := ask(":4096:128:4096:128")
	if more := large.AllocatorCap - usual.AllocatorCap; more < 900*proto.MiB {
		t.Errorf("a workspace of 1 GiB raises the cap by only %s", more)
	}
	if more := large.Outside - usual.Outside; more != 960*proto.MiB {
		t.Errorf("a workspace of 1 GiB takes %s more outside the allocator, want 960 MiB", more)
	}
}
