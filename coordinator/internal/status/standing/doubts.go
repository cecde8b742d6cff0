package standing

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// listDoubts returns the warnings by which the answers at some cells' sizes are behind on a lag's GPU model.
func (j *jobJudge) listDoubts(cells []proto.Cell, l *lag) (doubts warning.List) {
	isLacking := map[place]bool{}
	for _, g := range l.gaps {
		for _, c := range g.lacking {
			isLacking[placeOf(c.Cell)] = true
		}
	}
	isOutdated := map[place]bool{}
	for _, c := range l.outdated {
		isOutdated[placeOf(c.Cell)] = true
	}
	for _, alike := range j.groupBySettings(cells, l.model) {
		lacking := lists.Keep(alike, func(c proto.Cell) bool { return isLacking[placeOf(c)] })
		outdated := lists.Keep(alike, func(c proto.Cell) bool { return isOutdated[placeOf(c)] })
		found := keepBehind(j.askFormula(l.model, alike, lacking), lacking)
		if len(alike) == 1 {
			found = keepForSingleSize(found)
		}
		// The formula speaks for all its sizes, so a few quotas will do. But a cell that has run under two versions of
		// torch answers for itself.
		mixed := lists.Keep(lacking, func(c proto.Cell) bool { return j.hasTwin(placeOf(c), l.model, isMixed) })
		for _, c := range slices.Concat(firstOf(lacking), firstOf(outdated), firstOf(alike), mixed) {
			if len(found) == 0 {
				found = keepBehind(j.askQuota(l.model, c), lacking)
			}
		}
		doubts = doubts.With(found...)
	}
	return doubts
}

// listAllDoubts returns every warning for which the answers within the range of some cells are not trusted on a GPU
// model, whether or not they are behind.
func (j *jobJudge) listAllDoubts(cells []proto.Cell, model string) (doubts warning.List) {
	for _, alike := range j.groupBySettings(cells, model) {
		if len(alike) == 1 { // its matrix asks for no formula
			doubts = doubts.With(j.askQuota(model, alike[0])...)
			continue
		}
		fitting := lists.Keep(alike, func(c proto.Cell) bool { return !j.isPredictedTooLarge(placeOf(c), model) })
		if len(fitting) > 1 {
			doubts = doubts.With(j.askFormula(model, fitting, fitting)...)
		}
		doubts = doubts.With(j.askBisected(model, fitting)...)
	}
	return doubts.With(j.answers.DescribeUnreported(j.origin, model)).Doubts()
}

// askBisected returns the doubts of the first bisected cell that has any. Its quota rests on its own runs, and may be
// in doubt although the formula, which lies higher, is not.
func (j *jobJudge) askBisected(model string, cells []proto.Cell) warning.List {
	isBisected := func(r *registry.Record) bool { return r.InForce().State() == proto.CellBisected }
	for _, c := range cells {
		if !j.hasTwin(placeOf(c), model, isBisected) {
			continue
		}
		if doubts := j.askQuota(model, c).Doubts(); len(doubts) > 0 {
			return doubts
		}
	}
	return nil
}

// groupBySettings leaves out the cells that fill the card of a GPU model.
func (j *jobJudge) groupBySettings(cells []proto.Cell, model string) [][]proto.Cell {
	cells = lists.Keep(cells, func(c proto.Cell) bool { return !j.fillsCard(placeOf(c), model) })
	return lists.Group(cells, func(c proto.Cell) settings { return placeOf(c).settings })
}

// isPredictedTooLarge reports whether a place was never run, because it would exceed the card or the matrix's limit.
func (j *jobJudge) isPredictedTooLarge(at place, model string) bool {
	return j.hasTwin(at, model, func(r *registry.Record) bool {
		return r.State() == proto.CellPredicted && j.answers.ExplainExcess(r.Key.Origin, r.Key.Cell) != ""
	})
}

func firstOf(cells []proto.Cell) []proto.Cell { return cells[:min(1, len(cells))] }

// keepBehind returns the warnings that say that an answer is out of date or misses a GPU. Any doubt says so while a GPU
// lacks cells, since the answer then comes from those of other sweeps. Otherwise the matrix has asked for no more.
func keepBehind(warnings warning.List, lacking []proto.Cell) warning.List {
	if len(lacking) > 0 {
		return warnings.Doubts()
	}
	return warnings.Only(warning.OutOfDate, warning.StandIn, warning.NotCovered)
}

// keepForSingleSize returns the warnings of a formula that count for a sweep of a single size. That gives no GPU a
// formula that it lacks, so it cannot replace one that stands in, however old that is.
func keepForSingleSize(warnings warning.List) warning.List {
	if warnings.Has(warning.StandIn, warning.NotCovered) {
		return nil
	}
	return warnings.Only(warning.OutOfDate)
}

// fillsCard reports whether a place is too large for a GPU model. That is a result, and leaves no answer to doubt.
func (j *jobJudge) fillsCard(at place, model string) bool {
	return j.hasTwin(at, model, func(r *registry.Record) bool { return r.InForce().FilledCard() != nil })
}

// hasTwin reports whether one of a place's records on a GPU model passes a test.
func (j *jobJudge) hasTwin(at place, model string, test func(*registry.Record) bool) bool {
	for key, t := range j.tables {
		if key.gpu == model && slices.ContainsFunc(t.twins[at], test) {
			return true
		}
	}
	return false
}

// askQuota returns the warnings of a cell's quota for all drivers. A size that gets none counts as untested.
func (j *jobJudge) askQuota(model string, c proto.Cell) warning.List {
	if len(j.listResults(model)) == 0 { // the question would be taken for one about a model of a similar name
		return warning.List{wording.Untested()}
	}
	subject := answer.Subject{
		Workload:  c.Workload.Name,
		Params:    c.Workload.WithoutVersion().Params,
		GPU:       model,
		Driver:    strings.Join(j.drivers, ","),
		ChunkSize: c.ChunkSize,
		Env:       c.Env,
	}
	q := answer.Question{Subject: subject, SeqLen: c.SeqLen, Batch: c.Batch, Kind: c.QuotaKind, Origin: j.origin}
	quota, err := j.answers.Recommend(q, models.Options{VerdictOnly: true})
	if err != nil {
		return warning.List{wording.Untested()}
	}
	return quota.WarningList()
}

// listResults returns the job's tables that can answer on a GPU model.
func (j *jobJudge) listResults(model string) []*facts.Table {
	return lists.Keep(j.answers.Tables(j.origin, j.records[0].Cell.Workload.Name), func(t *facts.Table) bool {
		isAlike := t.Group.GPU == model && t.Group.ChunkSize == j.key.chunkSize
		return isAlike && t.CanAnswer() && jobKeyOf(j.origin, t.Group) == j.key
	})
}

// formula has the pieces of a cap for all drivers, each with all of its warnings.
type formula formulaset.Set

type formulaKey struct {
	model string
	settings
}

// askFormula returns the warnings of the formula's pieces that lie within the range of some cells. A lacking one that
// no piece has counts as untested.
func (j *jobJudge) askFormula(model string, cells, lacking []proto.Cell) (warnings warning.List) {
	key := formulaKey{model, placeOf(cells[0]).settings}
	if _, isKnown := j.formulas[key]; !isKnown {
		j.formulas[key] = j.readFormula(model, cells[0])
	}
	pieces := formulaset.Set(j.formulas[key])
	swept := formulaset.Sizes(lists.Map(cells, func(c proto.Cell) proto.Domain { return placeOf(c).Domain() }))
	span := formulaset.Sizes{swept.Span()}
	for _, piece := range pieces {
		if len(span.Within(piece.Domain)) > 0 {
			warnings = warnings.With(formulaset.Warnings(piece)...)
		}
	}
	served := pieces.Sizes()
	isLeftOut := func(c proto.Cell) bool { return !served.Contains(c.SeqLen, c.Batch) }
	if slices.ContainsFunc(lacking, isLeftOut) {
		warnings = warnings.With(wording.Untested())
	}
	return warnings
}

// readFormula returns the one for a cell's settings.
func (j *jobJudge) readFormula(model string, like proto.Cell) (pieces formula) {
	fleet := j.answers.Fleet
	var groups []*lift.Group
	for _, t := range j.listResults(model) {
		for _, fit := range fleet.Open(t, facts.Settings{Env: like.Env}).Fits() {
			if fit.Key.QuotaKind == like.QuotaKind {
				groups = append(groups, lift.Open(fleet, fit))
			}
		}
	}
	slices.SortFunc(groups, func(a, b *lift.Group) int { return a.Key.Compare(b.Key) })
	drivers := fleet.ListDrivers(j.drivers, j.origin, model)
	merged := lift.Merge(fleet, groups, drivers, true)
	gaps := lift.NewGapFinder(fleet, merged.Groups, parts.Versions(drivers))
	for _, piece := range merged.Set.Target(proto.TargetCap) {
		pieces = append(pieces, formulaset.Warn(piece, gaps.Find(piece).WarningsInBrief()...))
	}
	return pieces
}
