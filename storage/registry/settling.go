package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// SetSettling adds to a stored recording whether the job's training had settled. It changes nothing if the cell no
// longer has that run, or if the run says so already.
type SetSettling struct {
	Key Key `json:"key"`
	// Run is the run's Index.
	Run      uint64         `json:"run_index"`
	Settling proto.Settling `json:"settling"`
}

// ListUnjudgedTraining returns the measurement's recordings that train, and do not say whether that had settled.
func (r *Record) ListUnjudgedTraining() (runs []*Run) {
	trains := func(kind proto.StepKind) bool { return kind.Trains }
	for i := range r.Runs {
		steps := r.Runs[i].Steps
		if steps != nil && steps.Settling == "" && slices.ContainsFunc(steps.Kinds, trains) {
			runs = append(runs, &r.Runs[i])
		}
	}
	return runs
}

func (m *Machine) setSettlingLocked(cmd *SetSettling) Reply {
	record := m.v.Records.Get(cmd.Key)
	isMeant := func(run Run) bool { return run.Index == cmd.Run && run.Steps != nil && run.Steps.Settling == "" }
	if record == nil || !slices.ContainsFunc(record.Runs, isMeant) {
		return Reply{Refused: "the cell has no such recording that waits to be judged"}
	}

	// LastIndex stays, since this is no news to a plan.
	next := *record
	next.Runs = slices.Clone(record.Runs)
	run := &next.Runs[slices.IndexFunc(next.Runs, isMeant)]
	edit(&run.Steps).Settling = cmd.Settling
	m.v.Records = m.v.Records.With(&next)
	return Reply{Accepted: true}
}

func hasSettling(steps *proto.Steps) bool { return steps != nil && steps.Settling != "" }

func dropSettling(c *Command) { edit(&edit(&c.TakeResult).Result.Evidence.Steps).Settling = "" }
