package toyfleet

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func (r *Rig) failAt(length int, spoil func(proto.Task, *proto.Result)) {
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if task.Cell.SeqLen == length {
			spoil(task, result)
		}
	}
}

// listAdviceAt returns all that the quota and the formula of a length say.
func (r *Rig) listAdviceAt(length int) []string {
	recommended, err := r.ToyAnswers().Quota(answer.AllDrivers, facts.Size{SeqLen: length, Batch: 1})
	ofQuota := fmt.Sprint(err)
	if err == nil {
		ofQuota = fmt.Sprint(recommended.Reasons, recommended.DescribeChecks())
	}
	request := formulalookup.Request{Workload: Workload, Targets: []string{proto.TargetCap}, SeqLen: length, Batch: 1}
	found, err := formulalookup.Find(r.FullAdviser(), request, nil)
	r.Must(err)
	return []string{ofQuota, fmt.Sprint(found.Missing)}
}

func TestNobodyIsToldToSweepASizeThatWasSweptInVain(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		length int
		// room is how much of the card the weights leave, if the job is to fill it.
		room proto.Bytes
		want string
	}{
		"too large, as predicted": {length: 160, room: 1050 * proto.MiB, want: "does not fit the"},
		"too large by far":        {length: 9000, want: "does not fit the"},
		"a crash":                 {length: 120, want: "its cell has failed"},
		"a crash far away":        {length: 1200, want: "its cell has failed"},
	} {
		r := NewToyRig(t, sim.Driver)
		if test.room > 0 {
			r.Toy.Weights = r.GPUs[0].Baseline().Usable - test.room
		}
		if strings.Contains(name, "crash") {
			r.failAt(test.length, Crash)
		}
		axes := fmt.Sprintf("seq_len: [40, 60, 80, %d]", test.length)
		r.SweepToy(Matrix{Name: "a", Axes: axes, Search: "checks: 2"})
		for _, said := range r.listAdviceAt(test.length) {
			for _, circle := range []string{"never ran", "sweep it to be sure", "add it to", "matrix that covers it"} {
				if strings.Contains(said, circle) || !strings.Contains(said, test.want) {
					t.Fatalf("%s: %s", name, said)
				}
			}
		}
	}
}

func TestARangeIsNotToldToSweepASizeThatDidNotFit(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 60, 80, 9000]", Search: "checks: 2"})
	lengths, err := answer.ParseLengths("40,9000")
	r.Must(err)
	question := answer.Question{Subject: answer.Subject{Workload: Workload}, Batch: 1, Kind: proto.QuotaAllocator}
	_, err = r.FullAdviser().Answer(answer.Job{Question: question, Lengths: lengths})
	if said := fmt.Sprint(err); !strings.Contains(said, "does not fit the") || strings.Contains(said, "sweep them") {
		t.Errorf("got %s", said)
	}
}

func TestTheAdviceForUnsweptSettingsLeadsToTrust(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 60, 80]"})
	job := answer.Subject{Workload: Workload, Env: map[string]string{allocator.EnvConf: "expandable_segments:True"}}
	question := answer.Question{Subject: job, SeqLen: 53, Batch: 1, Kind: proto.QuotaAllocator}
	if before := r.recommend(question); !strings.Contains(fmt.Sprint(before.Warnings()), "add them to axes.env") {
		t.Errorf("got %v", before.Reasons)
	}
	const env = `env: [{}, {PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 60, 80], " + env})
	if after := r.recommend(question); !after.Trusted {
		t.Errorf("got %v", after.Reasons)
	}
}
