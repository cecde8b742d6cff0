package recommend

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
)

func TestABuiltInSearchEndsAtTheLargestBatchThatMayBeAsked(t *testing.T) {
	m, err := workloads.Open(workloads.ESMFold, nil)
	if err != nil {
		t.Fatal(err)
	}
	finder := &boundary.Finder{Placement: boundary.Placement{BuiltIn: m}}
	l := &Line{Axis: Batch, asked: &openQuestion{question: answer.Question{SeqLen: 1}, main: finder}}
	got := l.listSpans(l.Tensors(2 * answer.MaxBatch))
	want := [][2]int{{1, answer.MaxBatch}}
	if !slices.Equal(got, want) {
		t.Errorf("the search covers the batches %v, want %v", got, want)
	}
}
