//go:build long

package toyfleet

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/phasefit"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// matrixRig is a fleet whose answers are held against what the simulated card really does.
type matrixRig struct {
	*Rig
	replays replay.Answers
}

// newMatrixRig returns a fleet with eight GPUs for each driver.
func newMatrixRig(t *testing.T, drivers ...string) *matrixRig {
	r := NewRig(t, NewCardMemory(), slices.Repeat(drivers, 8)...)
	for _, gpu := range r.GPUs {
		gpu.isFaithful = true
	}
	return &matrixRig{Rig: r}
}

// checkRandomMatrices sweeps the matrices of two teams on one fleet.
func checkRandomMatrices(t *testing.T, seed uint64) {
	drivers := []string{sim.Driver}
	if seed%5 == 3 { // a second driver doubles the work, and its answers are made in the same way
		drivers = append(drivers, NextDriver)
	}
	r := newMatrixRig(t, drivers...)
	first, second := drawTeams(seed)
	ofFirst := r.sweepMatrix(first)
	r.checkAnswers(ofFirst)
	ofSecond := r.sweepMatrix(second)
	r.checkAnswers(ofSecond)
	r.checkAnswers(ofFirst)
}

func (r *matrixRig) adviser() quota.Adviser {
	adviser := r.FullAdviser()
	adviser.Index = &quota.Index{}
	adviser.Library.Answers = &r.replays
	return adviser
}

// SweepMatrix runs a matrix until its formulas are final, and compares its runs with those that were announced.
func (r *matrixRig) sweepMatrix(matrix document) proto.Report {
	source, err := json.Marshal(matrix)
	r.Must(err)
	r.T.Log(string(source))
	request := coordinator.SubmitRequest{Source: string(source), Origin: proto.OriginSimulated}
	reply, err := r.Leader.Submit(r.T.Context(), request)
	r.Must(err)
	countRuns := func() proto.RunProgress {
		view := r.Replica.View()
		return plan.CountRuns(new(registry.Tally), view, view.Sweeps[reply.Matrix.ID], r.Now)
	}
	r.Step()
	atFirst := countRuns()
	recordings := r.settleWhileWatching(reply.Matrix.ID)
	announced := atFirst.Done + atFirst.Left
	made := countRuns().Done
	report, _ := r.Replica.View().Report(reply.Matrix.ID)
	explained := recordings + r.countExplainedRuns(report)
	r.T.Logf("%d runs were announced and %d made, %d of them with a reason", announced, made, explained)
	if made-explained > 2*announced {
		r.T.Error("that is more than twice as many")
	}
	return report
}

// settleWhileWatching lets the fleet work until nothing is left. It returns how many recordings a sweep's status has
// explained meanwhile.
func (r *matrixRig) settleWhileWatching(id proto.MatrixID) (recordings int) {
	const mostSteps = 300
	explained := map[string]int{}
	quiet := 0
	for steps := 0; quiet < 2; steps++ {
		if steps > mostSteps {
			r.T.Fatal("the fleet does not come to rest")
		}
		report, _ := r.Replica.View().Report(id)
		for _, extra := range report.ExtraRuns {
			explained[extra.Cells] = max(explained[extra.Cells], extra.Recordings+extra.Left)
		}
		quiet++
		if r.Step() {
			quiet = 0
		}
	}
	for _, count := range explained {
		recordings += count
	}
	return recordings
}

// countExplainedRuns counts the other runs for which a status gives the cause: test runs of a cell whose prediction
// did not hold, and check runs once one has missed.
func (r *matrixRig) countExplainedRuns(report proto.Report) (runs int) {
	for _, row := range report.Cells {
		record := r.Replica.View().Records.Get(registry.Key{Origin: row.Origin, Cell: row.ID})
		wasSearched := row.State == proto.CellBisected && record.Search.Strategy == proto.StrategyPredict
		wasCorrected := record.Prediction != nil && record.Prediction.Lesson != nil
		if row.Reason != "" && (wasSearched || wasCorrected) {
			runs += row.Probes
		}
	}
	if report.Checks.Misses > 0 {
		runs += report.Checks.Runs
	}
	return runs
}

// pickSizes returns the first and last cell of a sweep under one driver, one more, and some sizes between them.
func (r *matrixRig) pickSizes(report proto.Report) (sizes []proto.Cell) {
	var swept []proto.Cell
	for _, row := range report.Cells {
		if row.Driver == sim.Driver && row.Boundary.Boundary > 0 {
			cell := r.Replica.View().Records.Get(registry.Key{Origin: row.Origin, Cell: row.ID}).Cell
			cell.Step = proto.DefaultStep
			swept = append(swept, cell)
		}
	}
	if len(swept) == 0 {
		return nil
	}
	sizes = []proto.Cell{swept[0], swept[len(swept)-1], swept[r.Random.IntN(len(swept))]}
	for range 3 {
		a := swept[r.Random.IntN(len(swept))]
		b := swept[r.Random.IntN(len(swept))]
		a.SeqLen = min(a.SeqLen, b.SeqLen) + r.Random.IntN(max(a.SeqLen-b.SeqLen, b.SeqLen-a.SeqLen)+1)
		a.Batch = (a.Batch + b.Batch) / 2
		sizes = append(sizes, a)
	}
	return sizes
}

func askAbout(adviser quota.Adviser, c proto.Cell) (answer.Recommendation, error) {
	subject := answer.Subject{Workload: c.Workload.Name, Params: c.Workload.Params, Driver: c.Driver,
		ChunkSize: c.ChunkSize, Env: c.Env}
	return adviser.Recommend(answer.Question{Subject: subject, SeqLen: c.SeqLen, Batch: c.Batch, Kind: c.QuotaKind,
		Origin: proto.OriginSimulated})
}

// findFormula returns the piece of the served formula that limits a cell's kind of quota.
func findFormula(adviser quota.Adviser, c proto.Cell) (proto.Coefficients, bool) {
	target := proto.TargetReserve
	if c.QuotaKind == proto.QuotaAllocator {
		target = proto.TargetCap
	}
	for key, set := range adviser.View.Coefficients {
		if key.QuotaKind != c.QuotaKind || set.Models[0].Group.Driver != c.Driver {
			continue
		}
		for _, piece := range formulaset.Set(adviser.Formulas(set)).WithFit(nil) {
			if piece.Target == target && piece.Domain.Contains(c.SeqLen, c.Batch) {
				return piece, true
			}
		}
	}
	return proto.Coefficients{}, false
}

// checkAnswers checks that formula, quota and true boundary are in that order, and that the fit is right.
func (r *matrixRig) checkAnswers(report proto.Report) {
	adviser := r.adviser()
	for _, c := range r.pickSizes(report) {
		truth, err := sim.TruthOf(r.GPUs[0].Config, c)
		if err != nil { // the size does not fit the card
			continue
		}
		piece, hasFormula := findFormula(adviser, c)
		got, err := askAbout(adviser, c)
		if err != nil {
			if hasFormula {
				r.T.Errorf("%s has a formula but no quota: %v", c, err)
			}
			continue
		}
		passes, _ := truth.Passes(got.Quota)
		// As the answer warns, a bisection can miss a fail band. A replay of the cell's recording cannot.
		isBisected := got.Basis == answer.BasisBoundary && got.CellState != proto.CellCertified
		isBelowBand := passes && isBisected && !r.hasRecorded(c)
		if got.Quota < truth.Boundary() && !isBelowBand {
			r.T.Errorf("%s needs %s, and gets %s from a %s", c, truth.Boundary(), got.Quota, got.Basis)
		}
		if !hasFormula {
			continue
		}
		if formula := piece.Bytes(c.SeqLen, c.Batch); formula < got.Quota {
			r.T.Errorf("%s gets %s from a %s, above its formula's %s", c, got.Quota, got.Basis, formula)
		}
		if piece.Fit != nil && isOneUsefulSum(*piece.Fit) {
			r.checkFit(*piece.Fit, findPeakError(adviser, c), c)
		}
	}
}

// isOneUsefulSum reports whether a fit of one phase tells the fixed overhead from the activations.
func isOneUsefulSum(fit proto.Fit) bool {
	const worstUsefulError = 0.02
	tellsOverhead := fit.AddSize == nil && fit.Context > 0
	return tellsOverhead && len(fit.Phases) == 1 && fit.MaxError <= worstUsefulError
}

// findPeakError returns the error that a table states for the allocated peak of a cell's group.
func findPeakError(adviser quota.Adviser, c proto.Cell) float64 {
	for key, set := range adviser.View.Coefficients {
		if key.QuotaKind != c.QuotaKind || set.Models[0].Group.Driver != c.Driver {
			continue
		}
		for _, peak := range formulaset.Set(set.Models).WithTermsOfFit() {
			if peak.Target == "allocated" {
				return peak.ResidualMaxRel
			}
		}
	}
	return 0
}

// checkFit compares a fit with a run at one size, and its fixed overhead with that of the simulated job.
func (r *matrixRig) checkFit(fit proto.Fit, statedError float64, c proto.Cell) {
	const printedPrecision, overheadTolerance = 0.0001, 0.05
	if !fit.Domain.Contains(c.SeqLen, c.Batch) {
		r.T.Errorf("the fit for %v leaves out %s", fit.Domain, c)
		return
	}
	run, err := sim.Try(r.GPUs[0].Config, runner.Request{Op: runner.OpRun, ID: "run", SeqLen: c.SeqLen, Batch: c.Batch,
		Workload: runner.Workload{Name: c.Workload.Name, Params: c.Workload.Params}, ChunkSize: c.ChunkSize, Env: c.Env,
		QuotaKind: string(proto.QuotaAllocator)})
	r.Must(err)
	fitted := fit.Phases[0].At(c.SeqLen, c.Batch)
	off := math.Abs(fitted/float64(*run.Meters.PeakAllocated) - 1)
	allowed := statedError + printedPrecision
	if fit.RunsOnly && !r.hasRecorded(c) { // the fit states no error here, but must still be of use
		allowed = max(allowed, phasefit.Tolerance)
	}
	if off > allowed {
		r.T.Errorf("the fit is %.2f %% off at %s, and states %.2f %%", 100*off, c, 100*statedError)
	}
	job, err := workloads.Open(c.Workload.Name, c.Workload.Params)
	r.Must(err)
	requested, err := job.Family().Peak(c.SeqLen, c.Batch, c.ChunkSize)
	r.Must(err)
	// A fit's context is that of the reserve, which has a fixed margin.
	context := proto.Bytes(*run.Meters.ProcessPeak-*run.Meters.PeakReserved) + sizing.OutsidePyTorch.Fixed()
	weights := cmp.Or(fit.Weights, fit.Phases[0].Fixed())
	fittedOverhead := fit.Phases[0].Fixed() - weights + fit.Context
	overhead := proto.Bytes(requested.Fixed) - weights + context
	isNear := func(b proto.Bytes) bool { return math.Abs(float64(fittedOverhead)/float64(b)-1) <= overheadTolerance }
	// Without a memory model, the fit is one of whole blocks, and most of those hold weights. A job that has no stored
	// model may still have been fitted with the built-in one.
	hasStoredModel := r.Replica.View().Programs[registry.FamilyOf(proto.OriginSimulated, c)].Usable()
	rounding := proto.Bytes(*run.Meters.PeakAllocated - requested.Bytes)
	countsWholeBlocks := fit.RunsOnly && !hasStoredModel && isNear(overhead+rounding)
	if !isNear(overhead) && !countsWholeBlocks {
		r.T.Errorf("the fixed overhead at %s is %s, and the fit gives %s", c, overhead, fittedOverhead)
	}
}

// hasRecorded reports whether a size has a recording under a cell's driver and kind of quota.
func (r *matrixRig) hasRecorded(c proto.Cell) bool {
	for _, record := range r.Replica.View().Records.All() {
		hasSize := record.Cell.SeqLen == c.SeqLen && record.Cell.Batch == c.Batch
		isOfGroup := record.Cell.Driver == c.Driver && record.Cell.QuotaKind == c.QuotaKind
		if hasSize && isOfGroup && record.Recording() != nil {
			return true
		}
	}
	return false
}

func describeQuota(got answer.Recommendation) string {
	return fmt.Sprintf("%s (%s from %+v, and %+v)", got.Quota, got.Boundary, got.Evidence, got.Margins)
}
