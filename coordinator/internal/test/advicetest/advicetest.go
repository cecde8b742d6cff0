// Package advicetest turns a few plain values into what the steps after package facts take, so that their table tests
// need not know the registry. All amounts are in MiB, and package viewtest has the defaults.
package advicetest

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

// Fleet has one sweep of one job.
type Fleet struct {
	Cells []viewtest.Cell
	GPUs  []viewtest.GPU
	// Formulas, if there are any, were fitted once the cells had run.
	Formulas []proto.Coefficients
	// Growth is how much more the job has been seen to need since.
	Growth int
	// Sides has the lengths on each side of the jumps that have been found since, if there are any.
	Sides [][]int
}

// Swept returns a fleet that has only these cells.
func Swept(cells ...viewtest.Cell) Fleet { return Fleet{Cells: cells} }

// WithGPUs returns the fleet with these GPUs.
func (f Fleet) WithGPUs(gpus ...viewtest.GPU) Fleet {
	f.GPUs = gpus
	return f
}

// WithGrowth returns the fleet after a run has shown that the job needs more.
func (f Fleet) WithGrowth(more int) Fleet {
	f.Growth = more
	return f
}

// Open returns the fleet as a question sees it.
func (f Fleet) Open() *parts.Fleet {
	view := viewtest.WithGPUs(viewtest.View(f.Cells...), f.GPUs...)
	if len(f.Formulas) > 0 {
		view = viewtest.WithFormulas(view, f.Formulas...)
	}
	if f.Growth > 0 {
		view = viewtest.WithGrowth(view, f.Growth)
	}
	if len(f.Sides) > 0 {
		view = viewtest.WithJumps(view, f.Sides)
	}
	fleet := new(recommend.Index).Open(view).Fleet
	fleet.Agents = func() []proto.AgentInfo { return viewtest.ListAgents(view) }
	return fleet
}

// Ask returns the query for one size under a kind of quota. It has no memory model and no trace to replay.
func (f Fleet) Ask(t testing.TB, kind proto.QuotaKind, length, batch int) *boundary.Query {
	t.Helper()
	fleet := f.Open()
	situation := fleet.Open(fleet.TableOf(viewtest.Origin, viewtest.Group()), facts.Settings{Kind: kind})
	question := answer.Question{Origin: viewtest.Origin, Kind: kind}
	place := boundary.Placement{IsOnMeasuredGPU: true}
	finder, err := boundary.Open(fleet, situation, question, place, models.Tools{Cache: &models.Cache{}})
	if err != nil {
		t.Fatal(err)
	}
	return finder.Ask(facts.Size{SeqLen: length, Batch: batch}, models.Options{})
}
