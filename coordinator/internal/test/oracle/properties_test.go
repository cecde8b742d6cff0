package oracle

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// oracleQuestion is what a scheduler asks. driver may be one, all or none.
type oracleQuestion struct {
	facts.Size
	model, driver string
	env           map[string]string
	kind          proto.QuotaKind
}

func (q oracleQuestion) String() string {
	return fmt.Sprintf("length %d at batch %d (%s, driver %q, %s quota, env %q)",
		q.SeqLen, q.Batch, q.model, q.driver, q.kind, proto.EnvString(q.env))
}

func (q oracleQuestion) asQuota() answer.Question {
	return answer.Question{
		Subject: answer.Subject{Workload: toyfleet.Workload, GPU: q.model, Driver: q.driver, Env: q.env},
		SeqLen:  q.SeqLen,
		Batch:   q.Batch,
		Kind:    q.kind,
		Origin:  proto.OriginSimulated,
	}
}

// oraclePin is a revision that was served for a question.
type oraclePin struct {
	oracleQuestion
	revision int
}

func (o *oracle) drawQuestion(m *oracleMatrix) oracleQuestion {
	drivers := []string{answer.AllDrivers, answer.AllDrivers, "", sim.Driver, toyfleet.NextDriver}
	return oracleQuestion{
		Size:   o.drawSize(m),
		model:  modelOf(o.GPUs[o.draw.IntN(len(o.GPUs))]),
		driver: drivers[o.draw.IntN(len(drivers))],
		env:    m.env,
		kind:   m.kind,
	}
}

func (o *oracle) openAdviser() quota.Adviser {
	a := o.FullAdviser()
	a.Index = &o.index
	a.Library.Answers = &o.replays
	return a
}

// readFormula returns the caps and reserves that /v1/formula serves for a question's job. It is empty if that refuses.
func (o *oracle) readFormula(q oracleQuestion, revision int) formulaset.Set {
	env := map[string]string{}
	if q.env != nil {
		env = q.env
	}
	request := formulalookup.Request{Workload: toyfleet.Workload, Origin: proto.OriginSimulated, QuotaKind: q.kind,
		GPU: q.model, Driver: q.driver, Env: env, Revision: revision, Compact: true,
		Targets: []string{proto.TargetCap, proto.TargetReserve}}
	found, err := formulalookup.Find(o.openAdviser(), request, nil)
	o.Must(err)
	if len(found.Coefficients) == 0 || found.RequireOne(proto.TargetCap) != nil {
		return nil
	}
	return found.Coefficients
}

// pullFormula pins a formula, as a tool would.
func (o *oracle) pullFormula() {
	if len(o.matrices) == 0 {
		return
	}
	q := o.drawQuestion(o.matrices[o.draw.IntN(len(o.matrices))])
	if formula := o.readFormula(q, 0); len(formula) > 0 && formula[0].Revision > 0 {
		o.pins = append(o.pins, oraclePin{q, formula[0].Revision})
	}
}

// The numbers of quotas that are asked for about each matrix, or about one of them.
const (
	briefly    = 1
	thoroughly = 6
)

// checkSafety checks properties 1 to 3, and 13.
func (o *oracle) checkSafety(questions int) {
	if o.isUnannounced || len(o.matrices) == 0 {
		return
	}
	matrices := o.matrices
	pins := o.pins
	if questions == briefly {
		matrices = []*oracleMatrix{matrices[o.draw.IntN(len(matrices))]}
		pins = nil
	}
	for _, m := range matrices {
		for range questions {
			o.checkQuota(o.drawQuestion(m))
		}
		for range (questions + 1) / 2 {
			o.checkFormula(o.drawQuestion(m), 0)
		}
	}
	for _, pin := range pins {
		o.checkFormula(pin.oracleQuestion, pin.revision)
	}
}

// usualPolicy is what the API applies to a program that names only the origin of the toy fleet.
func usualPolicy() trust.Policy { return trust.Policy{AllowSimulated: true} }

func (o *oracle) checkQuota(q oracleQuestion) {
	a, err := o.openAdviser().Recommend(q.asQuota())
	if err != nil {
		return
	}
	if refusal := trust.CheckQuotas(usualPolicy(), a); (refusal == nil) != a.Trusted {
		o.reject(13, "the quota for %v has the reasons %v, and its refusal is %v", q, a.Reasons, refusal)
	}
	if !a.Trusted {
		return
	}
	answer := oracleAnswer{
		what:    fmt.Sprintf("the trusted quota (from a %s, for torch %s)", a.Basis, a.Torch),
		reserve: a.Quota,
	}
	if q.kind == proto.QuotaAllocator {
		answer.limit = a.AllocatorCap
		answer.reserve = a.Reserve
	}
	o.checkAmounts(q, answer)
}

// oracleAnswer is a trusted cap and reserve. Either may be 0.
type oracleAnswer struct {
	what           string
	limit, reserve proto.Bytes
	isPin          bool
}

// checkFormula tries the corners of each trusted piece, and one size within it.
func (o *oracle) checkFormula(q oracleQuestion, revision int) {
	formula := o.readFormula(q, revision)
	sorted, _ := usualPolicy().SortFormulas(formula, true)
	trusted := lists.Keep(formula, func(piece proto.Coefficients) bool { return *piece.Trusted })
	isSame := func(a, b proto.Coefficients) bool { return a.Target == b.Target && a.Domain == b.Domain }
	if !slices.EqualFunc(sorted.Kept, trusted, isSame) {
		o.reject(13, "the formula for %v has %d trusted pieces, and %d are given", q, len(trusted), len(sorted.Kept))
	}
	answer := oracleAnswer{what: "the trusted formula"}
	if revision > 0 {
		answer = oracleAnswer{what: fmt.Sprintf("the trusted pin of revision %d", revision), isPin: true}
	}
	for _, limit := range formula.Target(proto.TargetCap) {
		d := limit.Domain
		length := d.SeqLen[0] + o.draw.IntN(d.SeqLen[1]-d.SeqLen[0]+1)
		for _, q.Size = range []facts.Size{
			{SeqLen: d.SeqLen[0], Batch: d.Batch[0]},
			{SeqLen: length, Batch: d.Batch[o.draw.IntN(2)]},
			{SeqLen: d.SeqLen[1], Batch: d.Batch[1]},
		} {
			answer.limit = limit.Bytes(q.SeqLen, q.Batch)
			answer.reserve = 0
			if piece, has := toyfleet.PieceAt(formula.Target(proto.TargetReserve), q.Size); has && *piece.Trusted {
				answer.reserve = piece.Bytes(q.SeqLen, q.Batch)
			}
			if *limit.Trusted {
				o.checkAmounts(q, answer)
			}
		}
	}
}

// checkAmounts runs the job under a cap and in a reserve, on each GPU that a question covers.
func (o *oracle) checkAmounts(q oracleQuestion, a oracleAnswer) {
	if o.isExcused(q, a) {
		o.excused++
		return
	}
	for _, g := range o.GPUs {
		hasDriver := q.driver == "" || q.driver == answer.AllDrivers || q.driver == g.Driver
		if modelOf(g) != q.model || !hasDriver {
			continue
		}
		o.judged++
		noise := o.findShownNoise(g, q.env)
		if noise > 0 {
			o.judgedWithNoise++
		}
		cell := proto.Cell{SeqLen: q.SeqLen, Batch: q.Batch, Env: q.env, Torch: g.Torch()}
		noises := []proto.Bytes{noise}
		if noise == 0 {
			noises = append(noises, o.listRecordedNoises(cell)...)
		}
		passesIn := func(device proto.Bytes) bool {
			return slices.ContainsFunc(noises, func(held proto.Bytes) bool {
				ok, err := o.Toy.Passes(cell, held, allocator.Limit{Cap: int64(a.limit), Device: int64(device)})
				o.Must(err)
				return ok
			})
		}
		if a.limit > 0 && !passesIn(g.Total()) {
			o.reject(1, "on %s, %v runs out of memory under %s: its cap is %s, the tensors take %s and the noise %s",
				g.ID, q, a.what, a.limit.InMiB(), o.Toy.TensorsIn(cell).InMiB(), noise.InMiB())
		}
		room := a.reserve - g.Baseline().Context
		if a.reserve > 0 && (room < a.limit || !passesIn(room)) {
			o.reject(2, "on %s, %v may exceed %s: its reserve is %s, its cap %s, the context %s and the noise %s",
				g.ID, q, a.what, a.reserve.InMiB(), a.limit.InMiB(), g.Baseline().Context.InMiB(), noise.InMiB())
		}
	}
}

// findQuotaDoubts returns why a question's quota is not trusted. A refusal counts as an untested size.
func (o *oracle) findQuotaDoubts(q oracleQuestion) (doubts warning.List) {
	a, err := o.openAdviser().Recommend(q.asQuota())
	if err != nil {
		return doubts.With(warning.New(warning.Untested, "the quota is refused: "+err.Error()))
	}
	return a.WarningList().Doubts()
}

// findDoubts adds those of the formula.
func (o *oracle) findDoubts(q oracleQuestion) warning.List {
	doubts := o.findQuotaDoubts(q)
	piece, hasPiece := toyfleet.PieceAt(o.readFormula(q, 0).Target(proto.TargetCap), q.Size)
	if !hasPiece {
		return doubts.With(warning.New(warning.Untested, "no formula has the size"))
	}
	return doubts.With(formulaset.Warnings(piece).Doubts()...)
}

// listQuestions returns some about the corners and the inside of a matrix, on all GPUs.
func (o *oracle) listQuestions(m *oracleMatrix) (questions []oracleQuestion) {
	shortest := m.lengths[0]
	longest := slices.Max(m.lengths)
	for _, model := range lists.Distinct(o.GPUs, modelOf) {
		for _, size := range []facts.Size{
			{SeqLen: shortest, Batch: m.batches[0]},
			{SeqLen: shortest + 1, Batch: slices.Max(m.batches)},
			{SeqLen: (shortest + longest) / 2, Batch: (m.batches[0] + slices.Max(m.batches)) / 2},
			{SeqLen: longest - 1, Batch: m.batches[0]},
			{SeqLen: longest, Batch: slices.Max(m.batches)},
		} {
			questions = append(questions, oracleQuestion{size, model, answer.AllDrivers, m.env, m.kind})
		}
	}
	return questions
}

// lastingTrust has the answers that must stay trusted, and how many jumps the fleet knew of when it gave them.
type lastingTrust struct {
	answers []lastingAnswer
	jumps   int
}

type lastingAnswer struct {
	oracleQuestion
	// findDoubts asks for the quota, and mostly for the formula too.
	findDoubts func(oracleQuestion) warning.List
	// hasFewChecks says that its matrix allows fewer check runs than the default.
	hasFewChecks bool
}

// countKnownJumps returns the most that one of the memory models has.
func (o *oracle) countKnownJumps() (most int) {
	for _, p := range o.Replica.View().Programs {
		most = max(most, p.Jumps.Count())
	}
	return most
}

// listLastingTrust returns the questions whose answers are trusted, if the world gives no reason for that to end.
func (o *oracle) listLastingTrust() (trusted lastingTrust) {
	hasChanged := slices.ContainsFunc(o.runs, func(run trueRun) bool { return run.model != o.Toy.Model })
	isCalm := !hasChanged && !o.wasNoisy && !mayFall(o.Toy.Model)
	if !o.isAtRest || !isCalm || o.Toy.Spoil != nil {
		return trusted
	}
	trusted.jumps = o.countKnownJumps()
	for _, m := range o.matrices {
		for _, q := range o.listQuestions(m) {
			if len(o.findDoubts(q)) > 0 {
				continue
			}
			answer := lastingAnswer{q, o.findDoubts, m.checks < proto.DefaultChecks}
			// Such a piece needs no check run, but the next fit may join it with sizes that lack one.
			piece, _ := toyfleet.PieceAt(o.readFormula(q, 0).Target(proto.TargetCap), q.Size)
			if o.hasAllRun(piece.Domain) {
				answer.findDoubts = o.findQuotaDoubts
			}
			trusted.answers = append(trusted.answers, answer)
		}
	}
	return trusted
}

// checkModelsAreTested checks property 12.
func (o *oracle) checkModelsAreTested() {
	for _, m := range o.matrices {
		for _, q := range o.listQuestions(m) {
			a, err := o.openAdviser().Recommend(q.asQuota())
			if err == nil && awaitsTestOfModel(a) {
				o.reject(12, "%v is raised to its formula, for torch %s", q, a.Torch)
			}
		}
	}
}

// hasAllRun reports whether the job has run at every size of a domain.
func (o *oracle) hasAllRun(d proto.Domain) bool {
	ran := map[facts.Size]bool{}
	for _, run := range o.runs {
		if d.Contains(run.cell.SeqLen, run.cell.Batch) {
			ran[facts.Size{SeqLen: run.cell.SeqLen, Batch: run.cell.Batch}] = true
		}
	}
	return float64(len(ran)) == formulaset.Area(d)
}

// checkTrustLasts checks property 7.
func (o *oracle) checkTrustLasts(trusted lastingTrust) {
	hasShownJump := o.Toy.Jump != toyfleet.Jump{} && o.countKnownJumps() > trusted.jumps
	for _, a := range trusted.answers {
		if hasShownJump && a.hasFewChecks {
			continue
		}
		if doubts := a.findDoubts(a.oracleQuestion); len(doubts) > 0 {
			o.reject(7, "%v is no longer trusted: %q", a.oracleQuestion, doubts.Messages())
		}
	}
}

// checkRecovery checks properties 4, 5, 8 and 10, once the world has stopped changing.
func (o *oracle) checkRecovery() {
	o.undisturbed = lastingTrust{}
	o.calmDown()
	isHealPartial := o.hasLostCancelledRecording()
	o.healStore()
	o.work(untilAtRest)
	o.checkCatchUp()
	o.checkDefaultsSuffice()
	wanted := lists.Keep(o.matrices, func(m *oracleMatrix) bool { return m.checks > 0 })
	const mostTries = 2
	for range mostTries {
		o.followMessages(isHealPartial)
	}
	for _, m := range wanted {
		for _, q := range o.listQuestions(m) {
			if doubts := o.findDoubts(q); len(doubts) > 0 {
				o.reject(5, "%v is still not trusted: %q", q, doubts.Messages())
			}
		}
	}
	o.checkAgainstFreshFleet()
}

// hasLostCancelledRecording reports whether the store lacks the recording of a cancelled cell. Healing leaves that
// out, and the cell is bisected once it resumes.
func (o *oracle) hasLostCancelledRecording() bool {
	for _, record := range o.Replica.View().Records.All() {
		run := record.Recording()
		if record.State() != proto.CellCancelled || run == nil || run.Trace == nil {
			continue
		}
		if _, isStored := o.Memory.Events[run.Trace.Digest]; !isStored {
			return true
		}
	}
	return false
}

// checkDefaultsSuffice checks the part of property 5 that needs no message: whatever other teams sweep, the default
// number of check runs tests all sizes of a smooth job, unless some runs were taken away. A dense sweep is left out,
// because no check run can take the place of a corner that was only predicted.
func (o *oracle) checkDefaultsSuffice() {
	hadHump := slices.ContainsFunc(o.runs, func(run trueRun) bool { return run.model.Hump > 0 })
	isSmooth := o.Toy.Jump == toyfleet.Jump{} && !hadHump && !o.wasNoisy
	hasAllRuns := !o.wasDisturbed && len(o.dismissals) == 0
	if !isSmooth || !hasAllRuns || slices.ContainsFunc(o.matrices, (*oracleMatrix).isDense) {
		return
	}
	for _, m := range lists.Keep(o.matrices, func(m *oracleMatrix) bool { return m.checks >= proto.DefaultChecks }) {
		for _, q := range o.listQuestions(m) {
			if doubts := o.findQuotaDoubts(q); slices.Equal(doubts.Messages(), []string{wording.Untested().Message}) {
				o.reject(5, "%v has had no check run, although its matrix wants them", q)
			}
		}
	}
}

// followMessages does once for each matrix what the warnings about it say.
func (o *oracle) followMessages(isHealPartial bool) {
	for _, m := range o.matrices {
		var doubts warning.List
		for _, q := range o.listQuestions(m) {
			doubts = doubts.With(o.findDoubts(q)...)
		}
		// The warning of a formula lists no GPUs, and points to agents list instead.
		differs := func(g *toyfleet.GPU) bool { return o.Verdict(g).Verdict == proto.GPUDiffers }
		if doubts.Has(warning.NotCovered) && slices.ContainsFunc(o.GPUs, differs) {
			o.tell(o.checkAllGPUs())
			o.work(untilAtRest)
		}
		if doubts.Has(warning.Untested, warning.Missed) && m.checks > 0 {
			m.checks += proto.DefaultChecks
			m.certify = "edges"
		}
		if doubts.Has(warning.BandsUnknown) && isHealPartial { // or else healing must have sufficed
			o.submitFile(m, true, true)
			o.work(untilAtRest)
		}
		if doubts.Has(warning.VariesWidely) {
			o.submitFile(m, true, false)
			o.work(untilAtRest)
		}
		if len(doubts.Without(warning.OutOfDate, warning.VariesWidely)) > 0 {
			o.submitFile(m, false, true)
			o.work(untilAtRest)
		}
		if doubts.Has(warning.OutOfDate) {
			o.followOutOfDate(m)
		}
	}
}

// followOutOfDate runs the command of that warning. It leaves out a matrix that was cancelled or dismissed, and then
// says to name the file.
func (o *oracle) followOutOfDate(m *oracleMatrix) {
	if !o.followFinding() {
		o.submitFile(m, true, false)
		o.work(untilAtRest)
	}
}

// checkAgainstFreshFleet checks property 8. For a job with noise or jumps it compares the swept sizes that have run,
// since the other answers depend on which sizes were recorded, and so differ between two fresh fleets too.
func (o *oracle) checkAgainstFreshFleet() {
	o.Toy.Noise = nil
	fresh := newOracle(o.T, 0)
	fresh.AfterCommand = nil
	fresh.Toy.Model = o.Toy.Model
	fresh.GPUs = lists.Map(o.GPUs, func(g *toyfleet.GPU) *toyfleet.GPU {
		return &toyfleet.GPU{Config: g.Config, ID: g.ID, Model: g.Model, Taken: map[string]bool{}}
	})
	for _, sweep := range lists.Keep(o.listSweeps(), (*registry.Sweep).IsForReport) {
		o.remove(sweep)
	}
	for _, m := range o.matrices {
		o.submitFile(m, true, true)
		fresh.submitFile(m, false, false)
	}
	o.work(untilAtRest)
	fresh.RestLong()
	o.followFinding()
	for _, m := range o.matrices {
		for _, q := range o.listQuestions(m) {
			isSwept := slices.Contains(m.lengths, q.SeqLen) && slices.Contains(m.batches, q.Batch)
			hasRun := isSwept && (!m.isDense() || o.hasAllRun(q.Domain()))
			hasJumps := o.Toy.Hump > 0 || o.Toy.Jump != toyfleet.Jump{}
			if !hasRun && (o.wasNoisy || hasJumps) {
				continue
			}
			got, errGot := o.openAdviser().Recommend(q.asQuota())
			want, errWant := fresh.openAdviser().Recommend(q.asQuota())
			isComparable := errGot == nil && errWant == nil && want.Trusted
			if isComparable && float64(got.Quota) > 1.1*float64(want.Quota) {
				o.reject(8, "%v gets %s (from a %s: %q), and in a fresh fleet %s (from a %s)",
					q, got.Quota.InMiB(), got.Basis, got.Messages(), want.Quota.InMiB(), want.Basis)
			}
		}
	}
}
