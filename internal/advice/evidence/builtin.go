package evidence

import (
	"sort"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// BuiltIn recommends memory limits without a fleet, from the memory models and H200 measurements in the binary. It
// accepts any GPU and driver, and warns if they differ from the measured GPU and driver.
type BuiltIn struct{ Data }

// Model returns the memory model of the question's workload, or nil if that workload is not built in.
func (*BuiltIn) Model(q answer.Question) *workloads.Model {
	m, _ := openBuiltIn(q)
	return m
}

func (b *BuiltIn) findScope(q answer.Question) (scope, error) {
	if drivers := q.Driver; namesSeveralDrivers(q) {
		q.Driver = ""
		s, err := b.findScope(q)
		if drivers != answer.AllDrivers { // the built-in data has only one driver
			s.borrowed = strings.TrimSpace(s.borrowed + " " + drivers)
		}
		return s, err
	}
	if q.Origin != proto.OriginMeasured {
		if _, err := b.selectScope(q); err != nil {
			return scope{}, err
		}
	}
	m, err := openBuiltIn(q)
	if err != nil {
		return scope{}, err
	}
	q.Params = m.Params
	s, err := b.selectOnAnyGPU(q)
	if err != nil {
		if s, err = b.describeModel(q, m); err != nil {
			return s, err
		}
	}
	s.model, s.onMeasuredGPU = m, q.GPU != ""
	return s.forJob(b, q)
}

// selectOnAnyGPU returns the built-in measurements for a job. If they were not made on the job's GPU and driver, it
// returns them anyway, marked as borrowed.
func (b *BuiltIn) selectOnAnyGPU(q answer.Question) (scope, error) {
	s, err := b.selectScope(q)
	if err == nil || describeStack(q) == "" {
		return s, err
	}
	anywhere := q
	anywhere.GPU, anywhere.Driver = "", ""
	s, err = b.selectScope(anywhere)
	s.borrowed, s.otherCard = describeStack(q), q.GPU != "" && !namesGPU(q.GPU, s.subject.GPU)
	return s, err
}

func describeStack(q answer.Question) string { return strings.TrimSpace(q.GPU + " " + q.Driver) }

// describeModel describes a built-in workload that has a memory model but no measurements. It takes the GPU and torch
// version from ESMFold's measurements, since all built-in models were recorded on that same setup.
func (b *BuiltIn) describeModel(q answer.Question, m *workloads.Model) (scope, error) {
	measured := answer.Subject{Workload: workloads.ESMFold, GPU: q.GPU, Env: proto.Cell{Env: q.Env}.AllocatorEnv()}
	s, err := b.selectOnAnyGPU(answer.Question{Subject: measured, Origin: q.Origin})
	run := s.facts.outside.newest
	if err != nil || run == nil {
		return scope{}, answer.Refusef(answer.NotCovered, "the built-in data has no recording of %s", q.Workload)
	}
	o := outsideOf(run)
	o.most, o.least = m.Outside(), m.Outside()
	s.results, s.facts, s.weights = results{}, summary{card: run, torch: run, outside: o}, m.Weights()
	s.subject.Workload, s.subject.Params, s.subject.ChunkSize, s.subject.Driver = q.Workload, m.Params, q.ChunkSize, workloads.Driver
	if len(q.Env) > 0 {
		s.subject.Env = q.Env
	}
	if q.Driver != "" && (q.Driver != workloads.Driver || s.otherCard) {
		s.borrowed = describeStack(q)
	}
	return s, nil
}

func (*BuiltIn) replayModel(in *query) finding {
	m, q := in.scope.model, in.q
	if !in.canReplay() {
		return finding{}
	}
	if _, err := m.Family().Domain(q.SeqLen, q.Batch, q.ChunkSize); err != nil {
		return boundWithoutReplay(in)
	}
	p, err := in.replayBuiltIn(m, 0)
	if err != nil {
		return finding{}
	}
	f := useReplay(in, p, answer.Evidence{What: string(answer.BasisProgram), Program: m.Digest(), Detail: "built in, and replayed now with these settings"})
	if in.fillsAnyCap() {
		f = f.withNote("expandable_segments with max_split_size_mb is not recommended: " +
			"together they can reserve all the memory that the job may have")
	}
	if doubt := m.Doubt(q.SeqLen, q.Batch, q.ChunkSize); doubt != "" && f.found() {
		f.UpperBound, f.allowances.Kind = true, sizing.Approximate
		f = f.withNote("an upper bound: %s", doubt)
	}
	return f
}

// boundWithoutReplay estimates the memory of a run that is too large to simulate, from its peak tensor memory. The
// largest simulated runs needed up to a quarter more than that peak.
func boundWithoutReplay(in *query) finding {
	peak := in.scope.model.PeakAllocated(in.q.SeqLen, in.q.Batch, in.q.ChunkSize)
	if peak >= mostBytes {
		return finding{}
	}
	f := newFinding(answer.BasisProgram, proto.Boundary{Boundary: peak + peak/3})
	if in.q.LimitsProcess() {
		f.Boundary += in.outside.most
	}
	f.UpperBound, f.Torch = true, in.scope.torch()
	f.Evidence = []answer.Evidence{{What: "program", Program: in.scope.model.Digest(), Bytes: f.Boundary, Detail: "built in; the peak of its tensors, plus a third for fragmentation"}}
	return f.withNote("an upper bound: the run is too large to replay, and its tensors alone take %s", peak.RoundDown(proto.MiB))
}

// refuseBuiltIn returns the error for a job whose memory the built-in memory model cannot predict.
func refuseBuiltIn(in *query) error {
	q := in.q
	if in.scope.model.PeakAllocated(q.SeqLen, q.Batch, q.ChunkSize) >= mostBytes {
		return answer.Refusef(answer.OutsideDomain, "length %d at batch %d needs thousands of times the memory of any GPU: split the protein into domains, or use a smaller batch", q.SeqLen, q.Batch)
	}
	return answer.Refusef(answer.NotCovered, "the allocator settings %s cannot be replayed for this run: leave them out, or measure your job with fleetctl measure", proto.EnvString(q.Env))
}

func (*BuiltIn) findLoopModel(in *query, _ int) (*allocator.Family, answer.Evidence, error) {
	m := in.scope.model
	padded := m.WithPadding() // real proteins differ in length, so their batches are padded
	return padded.Family(), answer.Evidence{What: "program", Program: m.Digest(), Detail: "a memory model built from recordings"}, nil
}

// listSpans returns one range of lengths or batch sizes, up to the first whose tensors alone exceed the memory limit.
func (*BuiltIn) listSpans(l *Line, quota proto.Bytes) [][2]int {
	limit := answer.MaxSeqLen
	if l.Axis == Batch {
		limit = answer.MaxBatch
	}
	return [][2]int{{1, 1 + sort.Search(limit-1, func(i int) bool { return l.Tensors(i+1) > quota })}}
}

// EstimateBoundary predicts a job's memory need from the built-in memory model, even if the source is a fleet. It
// returns 0 if the workload is not built in or the run cannot be simulated.
func EstimateBoundary(source Source, q answer.Question) proto.Bytes {
	m, err := workloads.Open(q.Workload, q.Params)
	if err != nil {
		return 0
	}
	s, _ := scope{subject: q.Subject}.forJob(source, answer.Question{Kind: proto.QuotaAllocator}) // as any torch reads the settings
	p, _ := s.newQuery(q, Options{}).replayBuiltIn(m, 0)
	return p.Boundary.Boundary
}
