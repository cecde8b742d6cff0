package coordinator

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// previewFormulas fits the formulas that a request would outdate, and compares those for all drivers. It counts the
// jobs whose fit took too long, or waits for runs or a memory model, in FormulasSkipped.
func (c *Coordinator) previewFormulas(ctx context.Context, before, after registry.View, out *Preview) error {
	within, cancel := context.WithTimeout(ctx, previewWithin)
	defer cancel()
	oldBook := revision.Open(before, nil)
	families := findTouchedFamilies(oldBook, after)
	touched := map[registry.GroupKey]bool{}
	for _, key := range slices.Concat(families...) {
		touched[key] = true
	}
	after, err := c.fitAhead(within, after, touched)
	if err != nil {
		return err
	}
	newBook := revision.Open(after, nil)
	pending := findPendingFits(after)
	for _, family := range families {
		awaitsFit := func(key registry.GroupKey) bool {
			set := after.Coefficients[key]
			return set != nil && pending[registry.AnyTorchKey(set.Models[0])]
		}
		if slices.ContainsFunc(family, awaitsFit) {
			out.FormulasSkipped++
			continue
		}
		change, differs := compareFormulas(readReserve(oldBook, family), readReserve(newBook, family))
		if differs {
			out.Formulas = append(out.Formulas, change)
		}
	}
	return nil
}

// findTouchedFamilies returns the jobs of whose workload and GPU model a result would go.
func findTouchedFamilies(book revision.Book, after registry.View) [][]registry.GroupKey {
	type workloadOn struct{ workload, gpu string }
	results := map[workloadOn]bool{}
	for old := range after.Records.Since(book.View.Records) {
		results[workloadOn{old.Cell.Workload.Name, old.Cell.GPU}] = true
	}
	return book.Jobs(lists.Keep(book.View.GroupKeys(), func(key registry.GroupKey) bool {
		set := book.View.Coefficients[key]
		if set == nil {
			return false
		}
		group := set.Models[0].Group
		return results[workloadOn{group.Workload.Name, group.GPU}]
	}), true)
}

// scratchRegistry applies commands to a copy of the registry.
type scratchRegistry struct{ view registry.View }

func (s *scratchRegistry) View() registry.View { return s.view }

func (s *scratchRegistry) Propose(_ context.Context, cmd registry.Command) (reply registry.Reply, err error) {
	s.view, reply = s.view.After(cmd)
	return reply, nil
}

// fitAhead returns the view with the fits that the leader would make of some groups. A fit that fails stays due.
func (c *Coordinator) fitAhead(
	ctx context.Context, view registry.View, groups map[registry.GroupKey]bool,
) (registry.View, error) {
	scratch := &scratchRegistry{view}
	deps := predict.Deps{Registry: scratch, Traces: c.traces, Panics: c.panics, Log: slog.New(slog.DiscardHandler)}
	predictor, err := predict.New(1, deps)
	if err != nil {
		return view, fmt.Errorf("preview the formulas: %w", err)
	}
	for fit := range new(plan.Planner).Plan(view).Fit {
		if groups[fit.Key] && ctx.Err() == nil {
			fit.Sweep = nil // with check runs ahead, the fit would be a draft
			_ = predictor.Fit(ctx, fit)
		}
	}
	return scratch.view, nil
}

// findPendingFits returns the groups whose formulas are about to change, by their AnyTorchKey.
func findPendingFits(view registry.View) map[registry.GroupKey]bool {
	pending := map[registry.GroupKey]bool{}
	for _, m := range new(plan.Groups).Missing(view) {
		if m.Reason == proto.MissingRunning || m.Reason == proto.MissingFitting {
			like := proto.Coefficients{Origin: m.Origin, QuotaKind: m.QuotaKind, Group: m.Group}
			pending[registry.AnyTorchKey(like)] = true
		}
	}
	return pending
}

// readReserve returns the pieces of a family's reserve for all drivers.
func readReserve(book revision.Book, family []registry.GroupKey) []proto.Coefficients {
	like := book.View.Revisions(family[0])[0].Models[0]
	inService := book.ListDrivers([]string{answer.AllDrivers}, like.Origin, like.Group.GPU)
	if len(inService) == 0 {
		return nil
	}
	drivers := lists.Map(inService, func(d parts.Driver) string { return d.Version })
	return book.Read(revision.Query{Groups: family, Drivers: drivers, All: true}).Set.Target(proto.TargetReserve)
}

// compareFormulas reports whether two formulas differ by a MiB or more, or in their sizes.
func compareFormulas(before, after []proto.Coefficients) (change FormulaChange, differs bool) {
	if len(before) == 0 {
		return change, false
	}
	change = FormulaChange{Origin: before[0].Origin, Group: before[0].Group, QuotaKind: before[0].QuotaKind,
		Rise: mostLacking(before, after), Fall: mostLacking(after, before),
		Before: spanOf(before), After: spanOf(after)}
	change.Group.Driver = answer.AllDrivers
	return change, change.Rise+change.Fall > 0 || change.Before != change.After
}

// mostLacking returns the most by which one formula lies below another, in whole MiB.
func mostLacking(pieces, others []proto.Coefficients) (most proto.Bytes) {
	for _, piece := range pieces {
		most = max(most, formulaset.Lack(piece, others))
	}
	if most < proto.MiB {
		return 0
	}
	return most.RoundUp(proto.MiB)
}

// spanOf returns the smallest domain that holds all pieces.
func spanOf(pieces []proto.Coefficients) (span proto.Domain) {
	around := func(a, b proto.Range) proto.Range { return proto.Range{min(a[0], b[0]), max(a[1], b[1])} }
	for i, piece := range pieces {
		if i == 0 {
			span = piece.Domain
		}
		span.SeqLen = around(span.SeqLen, piece.Domain.SeqLen)
		span.Batch = around(span.Batch, piece.Domain.Batch)
	}
	return span
}
