package quota

import (
	"cmp"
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

// replayBuiltIn replays what the built-in memory model says that this run allocates.
func replayBuiltIn(in *query) finding {
	m, q := in.scope.model, in.q
	if m == nil || !in.canReplay() {
		return finding{}
	}
	if _, err := m.Family().Domain(q.SeqLen, q.Batch, q.ChunkSize); err != nil {
		return boundWithoutReplay(in)
	}
	p, err := replayModel(in, m, 0)
	if err != nil {
		return finding{}
	}
	f := useReplay(in, p, Evidence{What: string(BasisProgram), Program: m.Digest(), Detail: "built in, and replayed now with these settings"})
	if ceiling := findCeiling(in, m); ceiling > 0 {
		f = f.withNote("with expandable_segments and max_split_size_mb together, the job takes all the memory that its cap allows; quotas above %s were not replayed",
			ceiling.RoundDown(proto.DefaultStep))
	}
	if doubt := m.Doubt(q.SeqLen, q.Batch, q.ChunkSize); doubt != "" && f.found() {
		f.UpperBound, f.allowances.Boundary = true, f.Survive
		f.allowances = f.allowances.Allow(sizing.DoubtfulModel, doubt)
		f = f.withNote("an upper bound: %s", doubt)
	}
	return f
}

// boundWithoutReplay answers for a run that is too large to replay. Replayed boundaries of
// the largest runs lie up to a quarter above the peak of their tensors.
func boundWithoutReplay(in *query) finding {
	peak := in.scope.model.PeakAllocated(in.q.SeqLen, in.q.Batch, in.q.ChunkSize)
	if peak >= mostBytes {
		return finding{}
	}
	f := newFinding(BasisProgram, proto.Boundary{Boundary: peak + sizing.NotReplayed.ShareOf(peak)})
	if in.q.limitsProcess() {
		f.Survive += in.outside.most
	}
	f.UpperBound, f.Torch = true, in.scope.torch()
	f.Evidence = []Evidence{{What: "program", Program: in.scope.model.Digest(), Bytes: f.Survive, Detail: "built in; the peak of its tensors, plus a third for fragmentation"}}
	return f.withNote("an upper bound: the run is too large to replay, and its tensors alone take %s", peak.RoundDown(proto.MiB))
}

// findCeiling returns the highest quota to replay; 0 is no limit. With expandable segments and
// max_split_size_mb, reserved memory grows to any quota, so each of thousands takes a replay.
func findCeiling(in *query, m *workloads.Model) proto.Bytes {
	if set, _ := in.settings(); set.Expandable && set.MaxSplit > 0 {
		return m.PeakAllocated(in.q.SeqLen, in.q.Batch, in.q.ChunkSize)/10*11 + in.outside.most
	}
	return 0
}

// replayModel sweeps the quotas from floor up.
func replayModel(in *query, m *workloads.Model, floor proto.Bytes) (proto.Prediction, error) {
	of := replay.Source{Digest: m.Digest(), SeqLen: in.q.SeqLen, Batch: in.q.Batch, ChunkSize: in.q.ChunkSize}
	q := replay.Question{Shortcuts: replay.Shortcuts{EdgesOnly: true, Floor: floor, Ceiling: cmp.Or(findCeiling(in, m), in.ceiling)}}
	return in.newReplayer().replay(of, q, func() (*allocator.Program, error) { return m.Family().At(of.SeqLen, of.Batch, of.ChunkSize) })
}

// refuseBuiltIn says why the built-in model has no answer.
func refuseBuiltIn(in *query) error {
	q := in.q
	if in.scope.model.PeakAllocated(q.SeqLen, q.Batch, q.ChunkSize) >= mostBytes {
		return refusef(OutsideDomain, "length %d at batch %d needs thousands of times the memory of any GPU: split the protein into domains, or use a smaller batch", q.SeqLen, q.Batch)
	}
	return refusef(NotCovered, "the allocator settings %s cannot be replayed for this run: leave them out, or measure your job with fleetctl measure", proto.EnvString(q.Env))
}

// coverVariants adds margins for what a question about a built-in workload leaves open.
func coverVariants(in *query, f finding) finding {
	m, q := in.scope.model, in.q
	switch {
	case q.Margin != nil || f.Basis == BasisCoefficients:
		return f
	case q.Workload == workloads.ESMFold2:
		return coverResidues(in, f)
	case m == nil || in.rough || in.expandable() || !in.canReplay():
		return f
	case q.ChunkSize == 0 && q.Batch == 1 && m.Params["convert"] != "gpu":
		// Only with chunks, batches or the free blocks that halving on the GPU leaves can a
		// small change open a fail band far above the boundary. The usual margin covers the rest.
		return f
	}
	var variants []variant
	cover := func(model *workloads.Model, rule sizing.Rule, what string) {
		if p, err := replayModel(in, model, f.Survive+sizing.Addresses.Fixed()); err == nil && p.Refused == "" {
			variants = append(variants, variant{cause{rule, what}, p.Boundary})
		}
	}
	if q.Params["recycles"] == "" {
		m = m.WithDefaultRecycles()
	}
	if q.Batch > 1 {
		m = m.WithPadding()
	}
	if m != in.scope.model {
		cover(m, sizing.RealProteins, "a call of infer() on real proteins")
	}
	if in.findTarget().mayHaveSmallWorkspace() {
		cover(m.WithSmallWorkspace(), sizing.Workspaces, "a GPU with a smaller cuBLAS workspace")
	}
	room := proto.Bytes(mostBytes) // without a cap, the job may meet any larger limit
	if q.oneBatch && !q.limitsProcess() && !f.UpperBound {
		room = f.Survive/roomBelowBand + 4*sizing.Addresses.Fixed()
	}
	need, by, above := findSharedNeed(variants, f.Survive, room)
	f.allowances = f.allowances.Add(by.rule, need-f.Survive, fmt.Sprintf("%s needs %s", by.what, need))
	if above != nil {
		f = f.withNote("set exactly this cap, and only for this batch size: with real proteins, caps from %s to %s can run out of memory", above.From, above.To)
	}
	return f
}

// coverResidues makes an answer for ESMFold2 hold for every protein of its length, unless
// the question names the residues.
func coverResidues(in *query, f finding) finding {
	m, err := workloads.Open(in.q.Workload, in.scope.subject.Params)
	if err != nil || in.q.Params["residues"] != "" {
		return f
	}
	f.UpperBound = true
	f.allowances = f.allowances.Add(sizing.Residues, m.ResidueMargin(in.q.SeqLen, in.q.Batch), "")
	f = f.withNote("an upper bound for any single chain of this length, without an alignment. The batch is num_diffusion_samples, which the published checkpoint sets to 32")
	if in.scope.model != nil {
		f = f.withNote("ESMFold2 was measured with random weights, in the sizes that public copies of its configuration give; the checkpoint itself was not tried")
	}
	return f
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

// passesUnder reports whether a run passes under the cap of a larger one, with every script that
// such a cap must cover.
func passesUnder(in *query, larger *Recommendation) bool {
	set, known := in.settings()
	if !known || larger == nil || larger.AllocatorCap == 0 || in.q.Workload != workloads.ESMFold {
		return false
	}
	for _, family := range append(in.listScriptFamilies(), in.scope.model.Family()) {
		p, err := family.At(in.q.SeqLen, in.q.Batch, in.q.ChunkSize)
		if err != nil || p.Replay(set, allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(larger.AllocatorCap)}}).OOM {
			return false
		}
	}
	return true
}

// maxGuesses is how many values a search guesses before it goes on by halving.
const maxGuesses = 8

// guess returns the value between lo and hi to try after last. With a built-in model it is
// the largest that would fit if quota and tensors kept the ratio that they had there.
func (f *finder) guess(lo, hi, last int) int {
	r := cmp.Or(f.known[last], f.roughly[last])
	if f.scope.model == nil || r == nil || max(len(f.known), len(f.roughly)) > maxGuesses {
		return lo + (hi-lo)/2
	}
	peak := float64(f.peakAllocated(last)) * float64(f.quota) / float64(r.Quota)
	return lo + max(1, sort.Search(hi-lo-1, func(i int) bool { return float64(f.peakAllocated(lo+1+i)) > peak }))
}
