package quota

import (
	"fmt"
	"sort"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/replay"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// builtInScope returns the scope of a question that no fleet answers: the workload's memory
// model, and the view's cells if it has any with these parameters and this chunk size.
func (a *Adviser) builtInScope(q Question) (scope, error) {
	model, err := workloads.Open(q.Workload, q.Params)
	if err != nil {
		return scope{}, refusef(NotCovered, "%v", err)
	}
	if env := (proto.Cell{Env: q.Env}).ProgramEnv(); len(env) > 0 {
		return scope{}, refusef(NotCovered, "the built-in data does not cover %s, only the allocator's own settings: leave it out, or measure your job with fleetctl measure", proto.EnvString(env))
	}
	q.Params = model.Params
	s, err := a.narrowed(q)
	if err != nil {
		s, err = a.scopeWithoutCells(q, model)
	}
	s.model = model
	return s, err
}

// scopeWithoutCells returns a scope whose only record, of length 0, describes the model's
// process. It ran on the same GPU and torch as the view's cells.
func (a *Adviser) scopeWithoutCells(q Question, model *workloads.Model) (scope, error) {
	s, err := a.narrowed(Question{Subject: Subject{Workload: workloads.ESMFold, GPU: q.GPU, Env: q.Env}, Origin: q.Origin})
	if err != nil || s.cells.summary().outside.newest == nil {
		return scope{}, refusef(NotCovered, "the built-in data has no recording of %s", q.Workload)
	}
	run, weights := *s.cells.summary().outside.newest, model.Weights()
	run.Meters = proto.Meters{Context: run.Meters.Context, Weights: &weights, PeakReserved: &weights, ProcessPeak: new(weights + model.Outside())}
	s.cells = (*cells)(nil).with(entryOf(&registry.Record{Runs: []registry.Run{run}})).seal()
	s.boundaries, s.sets = nil, nil
	s.subject.Workload, s.subject.Params, s.subject.ChunkSize, s.subject.Driver = q.Workload, model.Params, q.ChunkSize, workloads.Driver
	if q.Driver != "" && (q.Driver != workloads.Driver || s.otherCard) {
		s.borrowed = q.describeStack()
	}
	return s, nil
}

// fromBuiltIn replays what the built-in memory model says that this run allocates.
func (d *draft) fromBuiltIn() bool {
	m := d.scope.model
	if m == nil || !d.canReplay() {
		return false
	}
	if _, err := m.Family().Domain(d.SeqLen, d.Batch, d.ChunkSize); err != nil {
		return d.boundWithoutReplay()
	}
	said, err := d.replayModel(m, 0)
	if err != nil || !d.takeReplay(said, true) {
		return false
	}
	d.citeModel("built in, and replayed now with these settings")
	if doubt := m.Doubt(d.SeqLen, d.Batch, d.ChunkSize); doubt != "" {
		d.UpperBound = true
		d.allowances.Boundary = d.Survive
		d.allowances = d.allowances.Allow(sizing.DoubtfulModel, doubt)
		d.note("an upper bound: %s", doubt)
	}
	return true
}

// boundWithoutReplay answers for a run that is too large to replay. Replayed boundaries of
// the largest runs lie up to a quarter above the peak of their tensors.
func (d *draft) boundWithoutReplay() bool {
	peak := d.scope.model.PeakAllocated(d.SeqLen, d.Batch, d.ChunkSize)
	if peak >= mostBytes {
		return false
	}
	if d.Survive = peak + sizing.NotReplayed.ShareOf(peak); d.q.limitsProcess() {
		d.Survive += d.outside.most
	}
	d.UpperBound = true
	d.citeModel("built in; the peak of its tensors, plus a third for fragmentation")
	d.note("an upper bound: the run is too large to replay, and its tensors alone take %s", peak.RoundDown(proto.MiB))
	return true
}

func (d *draft) citeModel(detail string) {
	d.Basis, d.Torch = BasisProgram, d.scope.torch()
	d.Evidence = append([]Evidence{{What: "program", Program: d.scope.model.Digest(), Bytes: d.Survive, Detail: detail}}, d.Evidence...)
}

// replayModel sweeps the quotas from floor up.
func (d *draft) replayModel(m *workloads.Model, floor proto.Bytes) (proto.Prediction, error) {
	source := replay.Source{Digest: m.Digest(), SeqLen: d.SeqLen, Batch: d.Batch, ChunkSize: d.ChunkSize}
	q := replay.Question{Shortcuts: replay.Shortcuts{EdgesOnly: true, Floor: floor}}
	if set, _ := d.settings(); set.Expandable && set.MaxSplit > 0 {
		// Reserved memory then grows to any quota, so each of thousands takes a replay of its own.
		q.Ceiling = m.PeakAllocated(d.SeqLen, d.Batch, d.ChunkSize)/10*11 + d.outside.most
		d.note("with expandable_segments and max_split_size_mb together, the job takes all the memory that its cap allows; quotas above %s were not replayed", q.Ceiling.RoundDown(d.Step))
	}
	return d.newReplayer().replay(source, q, func() (*allocator.Program, error) { return m.Family().At(d.SeqLen, d.Batch, d.ChunkSize) })
}

// refuseBuiltIn says why the built-in model has no answer.
func refuseBuiltIn(d *draft) error {
	if d.scope.model.PeakAllocated(d.SeqLen, d.Batch, d.ChunkSize) >= mostBytes {
		return refusef(OutsideDomain, "length %d at batch %d needs thousands of times the memory of any GPU: split the protein into domains, or use a smaller batch", d.SeqLen, d.Batch)
	}
	return refusef(NotCovered, "the allocator settings %s cannot be replayed for this run: leave them out, or measure your job with fleetctl measure", proto.EnvString(d.Env))
}

// coverVariants widens the margin for what a question about a built-in workload leaves open.
func coverVariants(d *draft) {
	if d.Workload == workloads.ESMFold2 {
		coverResidues(d)
	}
	m := d.scope.model
	if m == nil || m.Workload != workloads.ESMFold || d.expandable() || !d.canReplay() {
		return
	}
	// With chunks, batches or the free blocks that halving on the GPU leaves, a small change
	// can open a fail band far above the boundary. Otherwise the usual margin covers it.
	if d.ChunkSize == 0 && d.Batch == 1 && m.Params["convert"] != "gpu" {
		return
	}
	var variants []variant
	cover := func(model *workloads.Model, rule sizing.Rule, what string) {
		if p, err := d.replayModel(model, d.Survive+sizing.Addresses.Fixed()); err == nil && p.Refused == "" {
			variants = append(variants, variant{cause{rule, what}, p.Boundary})
		}
	}
	if d.q.Params["recycles"] == "" {
		m = m.WithDefaultRecycles()
	}
	if d.Batch > 1 {
		m = m.WithPadding()
	}
	if m != d.scope.model {
		cover(m, sizing.RealProteins, "a call of infer() on real proteins")
	}
	if d.findTarget().borrowed {
		cover(m.WithSmallWorkspace(), sizing.Workspaces, "a GPU with a smaller cuBLAS workspace")
	}
	room := proto.Bytes(mostBytes) // without a cap, the job may meet any larger limit
	if d.q.oneBatch && !d.q.limitsProcess() && !d.UpperBound {
		room = d.Survive/roomBelowBand + 4*sizing.Addresses.Fixed()
	}
	need, by, above := findSharedNeed(variants, d.Survive, room)
	d.allowances = d.allowances.Add(by.rule, need-d.Survive, fmt.Sprintf("%s needs %s", by.what, need))
	if above != nil {
		d.note("set exactly this cap, and only for this batch size: with real proteins, caps from %s to %s can run out of memory", above.From, above.To)
	}
}

// coverResidues makes an answer for ESMFold2 hold for every protein of its length, unless
// the question names the residues.
func coverResidues(d *draft) {
	m, err := workloads.Open(d.Workload, d.Params)
	if err != nil || d.q.Params["residues"] != "" {
		return
	}
	d.UpperBound = true
	d.allowances = d.allowances.Add(sizing.Residues, m.ResidueMargin(d.SeqLen, d.Batch), "")
	d.note("an upper bound for any single chain of this length, without an alignment. The batch is num_diffusion_samples, which the published checkpoint sets to 32")
	if d.scope.model != nil {
		d.note("ESMFold2 was measured with random weights, in the sizes that public copies of its configuration give; the checkpoint itself was not tried")
	}
}

// builtInSpan is the range of the axis to search: up to the first value whose tensors alone
// exceed the quota.
func (f *finder) builtInSpan() [2]int {
	limit := maxSeqLen
	if f.axis == "batch" {
		limit = maxBatch
	}
	return [2]int{1, 1 + sort.Search(limit-1, func(i int) bool {
		return f.peakAllocated(i+1) > f.quota
	})}
}

func (f *finder) peakAllocated(n int) proto.Bytes {
	q := f.question(n)
	return f.scope.model.PeakAllocated(q.SeqLen, q.Batch, q.ChunkSize)
}

// maxGuesses is how many values a search guesses before it goes on by halving.
const maxGuesses = 8

// guess returns the value between lo and hi to try after last. With a built-in model it is
// the largest that would fit if quota and tensors kept the ratio that they had there.
func (f *finder) guess(lo, hi, last int) int {
	if f.scope.model == nil || f.known[last] == nil || len(f.known) > maxGuesses {
		return lo + (hi-lo)/2
	}
	peak := float64(f.peakAllocated(last)) * float64(f.quota) / float64(f.known[last].Quota)
	return lo + max(1, sort.Search(hi-lo-1, func(i int) bool { return float64(f.peakAllocated(lo+1+i)) > peak }))
}
