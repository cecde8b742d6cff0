package toyfleet

import (
	"bytes"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (r *Rig) known() []proto.AgentInfo {
	online, _ := r.Agents(r.T.Context())
	return inventory.List(r.Replica.View(), online, r.Departed, r.Now)
}

func (r *Rig) Verdict(g *GPU) proto.GPUCheck {
	return inventory.Judge(r.Replica.View())[g.ID].GPUCheck
}

func (r *Rig) CountIncreases() int { return len(r.Replica.View().Inventory.Increases) }

func (r *Rig) describeFleet() jobstatus.Fleet {
	online, _ := r.Agents(r.T.Context())
	survey := jobchange.NewSurvey(r.Replica.View())
	return jobstatus.Fleet{Survey: survey, Policies: &rollout.Policies{}, Online: online, Now: r.Now}
}

func (r *Rig) JobStatuses() []jobstatus.Status { return jobstatus.List(r.describeFleet()) }

func (r *Rig) SnapshotSize() int {
	var snapshot bytes.Buffer
	r.Must(r.Replica.View().WriteSnapshot(&snapshot))
	return snapshot.Len()
}

// IsWaiting reports whether a sweep has cells or check runs left.
func (r *Rig) IsWaiting(id proto.MatrixID) bool {
	view := r.Replica.View()
	checks, _ := view.CheckProgress(view.Sweeps[id])
	return checks.Left > 0 || new(registry.Tally).Summary(view, view.Sweeps[id]).State == registry.SweepRunning
}

func (r *Rig) ListCheckedSizes(id proto.MatrixID) (checked []facts.Size) {
	view := r.Replica.View()
	for _, cell := range view.Sweeps[id].Checks {
		c := view.RecordOf(view.Sweeps[id], cell).Cell
		checked = append(checked, facts.Size{SeqLen: c.SeqLen, Batch: c.Batch})
	}
	return checked
}

// DescribeJumps returns those that a sweep reports, such as "128-129 at 1-4".
func (r *Rig) DescribeJumps(id proto.MatrixID) []string {
	report, _ := r.Replica.View().Report(id)
	return lists.Map(report.Jumps, func(j proto.Jump) string {
		switch {
		case j.PowerOfTwo:
			return "powers of two"
		case j.Multiple > 0:
			return fmt.Sprint("multiples of ", j.Multiple)
		}
		return fmt.Sprintf("%d-%d at %d-%d", j.SeqLen[0], j.SeqLen[1], j.Batch[0], j.Batch[1])
	})
}
