package quota

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/advice/evidence"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (a Adviser) fleet() *evidence.Fleet {
	data := evidence.Data{View: a.View, Library: evidence.Library(a.Library), Index: &cmp.Or(a.Index, &Index{}).index, At: a.At, Now: a.Now, Stop: a.Stop}
	return &evidence.Fleet{Data: data, Agents: a.Agents}
}

// Formulas returns a group's formulas as the fleet serves them: raised until they hold on the GPUs as they are now.
func (a Adviser) Formulas(set *registry.CoefficientSet) []proto.Coefficients {
	return a.fleet().Formulas(set)
}

// MergeDrivers returns formulas that hold under each of the drivers, and says which of them have none of their own.
// family has the served formulas of the groups that differ only in driver and torch.
func (a Adviser) MergeDrivers(family []formulaset.Set, drivers []string) (formulaset.Set, []proto.MissingFormula) {
	return a.fleet().MergeDrivers(family, drivers)
}

// NotCovered returns warnings that name the GPUs of a model, with one of these drivers, on which any answer may be too low.
func (a Adviser) NotCovered(origin proto.Origin, gpu string, drivers []string) []string {
	return a.fleet().NotCovered(origin, gpu, drivers)
}

// NotCoveredBy is NotCovered for the result of MergeDrivers. It also names the GPUs under whose driver or torch the
// family has no formulas.
func (a Adviser) NotCoveredBy(family []formulaset.Set, drivers []string) []string {
	return a.fleet().NotCoveredBy(family, drivers)
}
