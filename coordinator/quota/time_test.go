package quota

import "testing"

func TestTimeRatioComparesTheSameInputs(t *testing.T) {
	job := Job{Question: Question{Subject: Subject{Workload: "esmfold"}, Batch: 1}, Lengths: Lengths{200}, Loop: Loop{KeepResults: 9, Counts: map[int]int{200: 10}}}
	if ratio := estimateTimeRatio(job, job.with(emptyCache(job.Loop))); ratio != 1 {
		t.Errorf("an emptied cache takes %v of the time", ratio)
	}
}
