package registry

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Summary is one sweep in a list: its report without the cells.
type Summary struct {
	Matrix    proto.MatrixRef `json:"matrix"`
	Origin    proto.Origin    `json:"origin"`
	State     string          `json:"state"` // SweepRunning, SweepSettled or SweepCancelled
	Counts    proto.Counts    `json:"counts"`
	Submitted time.Time       `json:"submitted"`
	Rollout   *proto.Rollout  `json:"rollout,omitempty"`
	// GPU is the model that the cells run on. Several are separated by commas.
	GPU string `json:"gpu,omitempty"`
	// Driver lists the cells' drivers in the same way. It and the rest are set only in a SweepList.
	Driver string `json:"driver,omitempty"`
	// Trigger says in a few words why the sweep ran, like "new driver 590.44". It is empty for a plain submission.
	Trigger string `json:"trigger,omitempty" doc:"Why the sweep ran, in a few words."`
	// By is the name of the submitter's token. It is empty without tokens, and for a sweep that the fleet started.
	By string `json:"by,omitempty" doc:"The name of the submitter's token."`
	// SettledLater counts those cells of a cancelled sweep that another sweep has finished since.
	SettledLater int `json:"settled_later,omitempty" doc:"Cells of a cancelled sweep that another sweep has finished since."`
	// Fitting is filled in by the coordinator that answers, as a report's IsFitting.
	Fitting bool `json:"fitting,omitempty" doc:"Whether the sweep has settled, but its formulas are not finished."`
}

// SweepList is every sweep, the newest first; empty, never nil, for none.
func (v View) SweepList() []Summary { return new(Tally).SweepList(v) }

// SweepList is View.SweepList.
func (t *Tally) SweepList(v View) []Summary {
	sweeps := slices.SortedFunc(maps.Values(v.Sweeps), func(a, b *Sweep) int {
		return cmp.Or(cmp.Compare(b.Index, a.Index), strings.Compare(string(a.ID), string(b.ID)))
	})
	list := make([]Summary, 0, len(sweeps))
	next := map[[2]string]proto.MatrixID{} // by origin and name, which a policy shares with those that it replaces
	for _, sweep := range sweeps {
		s := t.Summary(v, sweep)
		if policy := [2]string{string(sweep.Origin), sweep.Name}; sweep.hasPolicy() {
			s.Rollout = sweep.rolloutBefore(next[policy])
			next[policy] = sweep.ID
		}
		drivers := lists.Distinct(v.StacksOf(sweep), func(on StackCells) string { return on.Driver })
		s.Driver, s.By = strings.Join(drivers, ", "), sweep.By
		if s.Trigger = s.DescribeTrigger(); sweep.Remeasured && s.Trigger == "" {
			s.Trigger = "measured again"
		}
		s.SettledLater = v.countSettledLater(sweep)
		list = append(list, s)
	}
	return list
}

func (v View) countSettledLater(sweep *Sweep) (n int) {
	if sweep.CancelledIndex == 0 {
		return 0
	}
	for _, id := range sweep.Cells {
		if r := v.RecordOf(sweep, id); r.hasResult() && r.firstSettled() > sweep.CancelledIndex {
			n++
		}
	}
	return n
}

// DescribeTrigger says what the sweep has to do with a rollout: it set a policy, or a new stack started it.
func (s Summary) DescribeTrigger() string {
	r := s.Rollout
	if r == nil {
		return ""
	}
	switch t := r.Trigger; {
	case r.ReplacedBy != "":
		return "policy, replaced"
	case r.Policy != nil && (r.Ended || s.State == SweepCancelled):
		return "policy, ended"
	case r.Policy != nil:
		return "rollout policy"
	case r.Job != nil:
		return "job changed"
	case t == nil:
		return ""
	case t.Kind == proto.TriggerSpotCheck:
		return "spot check"
	case t.Kind == proto.TriggerGrowth:
		return "job has grown"
	case t.Kind == TriggerReport:
		return "reported size"
	case t.Kind == TriggerUse:
		return "size in use"
	case t.Kind == TriggerQuestion:
		return "size asked for"
	case t.Kind != proto.TriggerNewStack || t.Stack == nil:
		return "repeat of " + string(t.Of)
	case t.NewTorch || t.Repeats > 0:
		return "new torch " + t.Stack.Torch
	case r.Verdict == nil:
		return "driver " + t.Stack.Driver
	case r.Verdict.From.GPU == r.Verdict.To.GPU:
		return "new driver " + t.Stack.Driver
	}
	return "new card"
}
