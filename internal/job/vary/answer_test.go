package vary

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/internal/job/measure"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/job/recording"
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
	p := process{model: &memorymodel.Model{}, headroom: 1.25}
	if need := p.evidenceAt(8000 * proto.MiB).Need(); need != 10000*proto.MiB {
		t.Errorf("runs that needed a quarter more than their boundary predict %s for 8000 MiB", need)
	}
}
