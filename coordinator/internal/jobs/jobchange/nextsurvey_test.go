package jobchange

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// changingJob is a few cells of a job in two versions, which change one at a time.
type changingJob struct {
	*rand.Rand
	view  registry.View
	cells []proto.Cell
}

var surveyedJob = proto.Workload{Name: "myjob:run"}

func newChangingJob(seed uint64) *changingJob {
	j := &changingJob{Rand: rand.New(rand.NewPCG(seed, 0))}
	job := &registry.Job{ID: surveyedJob.JobID(""), Workload: surveyedJob, Copies: []registry.Copy{
		{JobCopy: proto.JobCopy{ID: "first"}},
		{JobCopy: proto.JobCopy{ID: "commented"}},
	}}
	j.view.Jobs.Known = map[proto.JobID]*registry.Job{job.ID: job}
	j.view.Sweeps = map[proto.MatrixID]*registry.Sweep{}
	for index, id := range []proto.MatrixID{"old", "new"} {
		j.view.Sweeps[id] = &registry.Sweep{ID: id, Name: "team"}
		j.view.Sweeps[id].Index = uint64(1 + index)
	}
	for range 2 + j.IntN(4) {
		version := j.pick("", "", "", "", "v2")
		cell := proto.Cell{Workload: surveyedJob.WithJobVersion(version), SeqLen: 1 + j.IntN(4), Batch: 1}
		cell.Torch = j.pick("", "", "", "2.11", "2.12")
		j.cells = append(j.cells, cell)
	}
	return j
}

func (j *changingJob) pick(values ...string) string { return values[j.IntN(len(values))] }

func (j *changingJob) change() {
	if j.IntN(40) == 0 {
		cancelled := *j.view.Sweeps["new"]
		cancelled.Cancelled = !cancelled.Cancelled
		j.view.Sweeps = maps.Clone(j.view.Sweeps)
		j.view.Sweeps["new"] = &cancelled
		return
	}
	cell := j.cells[j.IntN(len(j.cells))]
	r := &registry.Record{Key: registry.Key{Cell: cell.ID()}, Cell: cell}
	r.Sweeps = []proto.MatrixID{proto.MatrixID(j.pick("old", "new"))}
	if old := j.view.Records.Get(r.Key); old != nil && j.IntN(20) > 0 {
		r.Sweeps = old.Sweeps
	}
	result := &registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: proto.GiB}}
	switch j.pick("run", "run", "run", "run", "predicted", "predicted", "pending", "failed", "abandoned") {
	case "run":
		r.Settled = result
		r.Runs = []registry.Run{{
			Kind:    proto.TaskRecord,
			Outcome: proto.OutcomePass,
			Stack:   proto.Stack{Torch: j.pick("2.11", "2.11", "2.12")},
			Copy:    proto.CopyID(j.pick("first", "first", "first", "commented")),
		}}
	case "predicted":
		r.Settled = result
	case "pending":
		r.RecordsItself = j.IntN(2) == 0
	case "failed":
		r.Settled = &registry.Settlement{State: proto.CellFailed}
	case "abandoned":
		r.Settled = &registry.Settlement{State: proto.CellCancelled, Reason: registry.AbandonedPrefix}
	}
	j.view.Records = j.view.Records.With(r)
}

func TestTheNextSurveyAnswersLikeANewOne(t *testing.T) {
	gpu := &registry.GPU{Sighting: registry.Sighting{Stack: proto.Stack{Torch: "2.11"}}}
	has := registry.InstalledJob{Status: registry.JobKnown, Workload: surveyedJob, State: proto.JobState{Copy: "first"}}
	// No cell has this size, so any doubt shows.
	q := Question{Sizes: proto.Domain{SeqLen: proto.Range{9, 9}, Batch: proto.Range{1, 1}}}
	unsorted := 0
	for seed := range uint64(300) {
		j := newChangingJob(seed)
		kept := NewSurvey(j.view)
		for step := range 60 {
			j.change()
			kept = kept.Next(j.view)
			want := NewSurvey(j.view).Find(gpu, has).Covers(q)
			if got := kept.Covers(gpu, has, q); got != want {
				t.Fatalf("seed %d, step %d: the kept survey says %t, and a new one %t", seed, step, got, want)
			}
			if len(kept.records) == 0 {
				unsorted++
			}
		}
	}
	if unsorted < 1000 {
		t.Errorf("only %d surveys did without reading all cells", unsorted)
	}
}
