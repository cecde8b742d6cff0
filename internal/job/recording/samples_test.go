package recording

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/job/reach"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// trainAndWrite returns the steps of a job that keeps some bytes of each training step, and then writes eight tokens.
func trainAndWrite(t *testing.T, trainingSteps int, leak proto.Bytes) *proto.Steps {
	j := &job{table: snapshot.NewStackTable()}
	var calls []Call
	forward := func(line int64, trains bool, width int) (output uint64) {
		j.at(line, "forward", "_call_impl")
		call := callsOf(trains, [2]int{4, width})[0]
		call.Position = len(j.sites)
		calls = append(calls, call)
		j.free(j.alloc(8 * proto.MiB))
		return j.alloc(4 * proto.MiB)
	}
	for range trainingSteps {
		output := forward(2, true, 128)
		j.at(0)
		j.free(j.alloc(4 * proto.MiB))
		j.free(output)
		j.at(3)
		if kept := j.alloc(max(512, leak)); leak == 0 {
			j.free(kept)
		}
	}
	for token := range 8 {
		forward(5, false, 10+token)
		j.at(6)
		j.free(j.alloc(512))
	}
	rec, _ := j.record(t, "", allocator.Limit{})
	return DescribeSteps(rec, Watched{Calls: calls})
}

func TestASampleDoesNotMakeATrainingJobRise(t *testing.T) {
	for name, c := range map[string]struct {
		steps                *proto.Steps
		rises, writesSamples bool
	}{
		"steady training":     {trainAndWrite(t, 6, 0), false, true},
		"training that leaks": {trainAndWrite(t, 6, 4*proto.MiB), true, true},
		"no training":         {trainAndWrite(t, 0, 0), true, false},
	} {
		if c.steps.Rises != c.rises || reach.WritesSamples(c.steps) != c.writesSamples {
			t.Errorf("%s: got %+v", name, c.steps)
		}
	}
}
