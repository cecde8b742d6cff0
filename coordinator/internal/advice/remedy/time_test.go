package remedy

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
)

func TestTimeRatioComparesTheSameInputs(t *testing.T) {
	job := answer.Job{Question: answer.Question{Subject: answer.Subject{Workload: "esmfold"}, Batch: 1}, Lengths: answer.Lengths{200}, Loop: answer.Loop{KeepResults: 9, Counts: map[int]int{200: 10}}}
	if ratio := esmfold.EstimateTimeRatio(job, apply(job, emptyCache(job.Loop))); ratio != 1 {
		t.Errorf("an emptied cache takes %v of the time", ratio)
	}
}
