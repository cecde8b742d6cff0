package vary

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// The recordings are from docs/measured/h200-vary, where real runs under this cap found the true largest batches.
func TestAnswerBracketsTheRealLargestBatch(t *testing.T) {
	for script, truth := range map[string]int{"nanogpt": 27, "lstm": 293, "resnet152": 177} {
		s := &Study{Variable: Variable{Batch, []int{2, 4, 6}}, gpus: map[string]gpuUse{}}
		for _, batch := range s.Values {
			run, err := recording.Open(fmt.Sprintf("testdata/%s-%d.parquet", script, batch), trace.MostUsed, nil)
			if err != nil {
				t.Fatal(err)
			}
			s.passed, s.runs = append(s.passed, &measure.Measurement{Needs: []measure.Need{{Run: run}}}), append(s.runs, Run{Value: batch})
		}
		if err := s.modelProcesses(t.Context()); err != nil {
			t.Fatal(err)
		}
		a := &Answer{Fit: s.chooseTarget(Question{Cap: 31300 * proto.MiB})}
		if err := a.findRange(s.newPredictor(t.Context())); err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: predicted %d, possible %d", script, a.Largest, a.Possible)
		if a.Largest > truth || a.Largest < truth*92/100 || a.Possible < truth {
			t.Errorf("%s: the true largest batch is %d", script, truth)
		}
	}
}

func TestPredictionsGrowAsTheRecordedRunsDid(t *testing.T) {
	p := process{model: &memorymodel.File{}, headroom: 1.25}
	if need := p.evidenceAt(8000 * proto.MiB).Need(); need != 10000*proto.MiB {
		t.Errorf("runs that needed a quarter more than their boundary predict %s for 8000 MiB", need)
	}
}

// At length 10 this job fits in 1800 MiB, but not between 2040 and 2500 MiB. There its first
// segment stays cached, and a small tensor then pins it.
func TestValueBelowAFailBandDoesNotFit(t *testing.T) {
	s := &Study{Variable: Variable{SeqLen, []int{2, 4, 6, 10}}, passed: make([]*measure.Measurement, 4)}
	var recordings []allocator.Recording
	for _, length := range s.Values {
		var requests []allocator.Event
		for _, mib := range []int64{100, -100, 104, 30, -104, 150} {
			if mib > 0 {
				requests = append(requests, allocator.Event{Action: allocator.Alloc, Addr: uint64(mib), Size: mib * int64(length) << 20})
			} else {
				requests = append(requests, allocator.Event{Action: allocator.FreeRequested, Addr: uint64(-mib)}, allocator.Event{Action: allocator.FreeCompleted, Addr: uint64(-mib)})
			}
		}
		program, err := allocator.Compile(requests)
		if err != nil {
			t.Fatal(err)
		}
		r := allocator.Recording{SeqLen: length, Batch: 1}
		program.Replay(allocator.Settings{}, allocator.ReplayOptions{Observe: func(e allocator.Event) { r.Events = append(r.Events, e) }})
		recordings = append(recordings, r)
	}
	family, err := allocator.BuildFamily(recordings)
	if err != nil {
		t.Fatal(err)
	}
	s.processes = []process{{model: &memorymodel.File{Family: family}, headroom: 1}}
	p := predictor{Study: s, stop: func() bool { return false }}
	for limit, want := range map[proto.Bytes]bool{1950: true, 2030: false, 2600: true} {
		if got, err := p.allFit(10, limit*proto.MiB, memorymodel.LikeliestScenario); got != want || err != nil {
			t.Errorf("under %d MiB: fits %t (%v)", int64(limit), got, err)
		}
	}
}
