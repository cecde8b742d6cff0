package quotatest

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Apply commits a command, and fails the test if it is refused.
func (w *World) Apply(cmd registry.Command) registry.Reply {
	w.Helper()
	w.index++
	w.Last = epoch.Add(time.Duration(w.index) * time.Second)
	cmd.Version = registry.CommandVersion
	text, err := registry.EncodeCommand(cmd) // through the codec, as a log would
	w.check(err)
	cmd, err = registry.DecodeCommand(text)
	w.check(err)
	reply := w.Machine.Apply(w.index, w.Last, cmd)
	if reply.Refused != "" {
		w.Fatalf("apply: %s", reply.Refused)
	}
	return reply
}

func (w *World) key(c proto.Cell) registry.Key {
	return registry.Key{Origin: w.origin, Cell: c.ID()}
}

// Add adds cells that nothing is known of yet.
func (w *World) Add(id proto.MatrixID, cells ...proto.Cell) {
	w.Helper()
	w.Apply(registry.Command{AddSweep: &registry.AddSweep{ID: id, Name: string(id), Origin: w.origin,
		Cells: cells, Source: "matrix",
		Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}}})
}

// run issues one task and commits its result.
func (w *World) run(c proto.Cell, kind proto.TaskKind, quota proto.Bytes, fill func(*proto.Result)) {
	w.Helper()
	issued := w.Apply(registry.Command{Issue: &registry.Issue{Seen: w.View().AppliedIndex,
		Requests: []registry.IssueRequest{{Key: w.key(c), Kind: kind, Quota: quota, TimeoutSeconds: 60}}}}).Issued
	if len(issued) != 1 {
		w.Fatalf("issued %d tasks of %s", len(issued), c)
	}
	t := issued[0]
	r := proto.Result{Task: t.ID, Protocol: t.Protocol, Fence: t.Fence, CellID: t.CellID, Origin: t.Origin, Kind: kind, Quota: quota, Agent: "sim-1",
		Stack: proto.Stack{GPU: c.GPU, Driver: c.Driver, CUDA: "13.0", Torch: "2.11.0+cu130"}, Outcome: proto.OutcomePass}
	fill(&r)
	w.Apply(registry.Command{TakeResult: &registry.TakeResult{Result: r}})
}

// Record commits a recording of a cell that was added. It is that of default settings.
func (w *World) Record(c proto.Cell) {
	w.Helper()
	ref, meta := w.store(c.SeqLen, c.Batch, c.ChunkSize)
	w.run(c, proto.TaskRecord, 0, func(r *proto.Result) {
		more := w.offset(c)
		context, process := meta.Context+more, meta.ProcessPeak+more
		r.Card = proto.Card{UUID: "GPU-sim", Total: meta.DeviceTotal}
		r.Evidence = proto.Evidence{Seconds: 2, Trace: &ref, Meters: proto.Meters{PeakAllocated: &meta.PeakAllocated, PeakReserved: &meta.PeakReserved,
			ProcessPeak: &process, Weights: &meta.Weights, Context: &context, DeviceTotal: &meta.DeviceTotal, DeviceFreeBefore: &meta.DeviceTotal}}
	})
}

func (w *World) offset(c proto.Cell) proto.Bytes {
	if c.Driver == Synthetic {
		return Offset
	}
	return 0
}

// sweepOf is the map of a cell's recording over all quotas.
func (w *World) sweepOf(c proto.Cell) allocator.SweepResult {
	w.Helper()
	result, err := w.load(c.SeqLen, c.Batch, c.ChunkSize).sweep()
	if err != nil || result.SelfCheckMismatches > 0 {
		w.Fatalf("sweep %s: %d mismatches, %v", c, result.SelfCheckMismatches, err)
	}
	return result
}

// predict commits what replay says of a cell's own recording.
func (w *World) predict(c proto.Cell) {
	w.Helper()
	result := w.sweepOf(c)
	digest := w.View().Records.Get(w.key(c)).Recording().Trace.Digest
	p := proto.Prediction{Trace: digest, PeakAllocated: proto.Bytes(result.Uncapped.PeakAllocated),
		PeakReserved: proto.Bytes(result.Uncapped.PeakReserved), Boundary: replay.Boundary(result)}
	w.Apply(registry.Command{SetPrediction: &registry.SetPrediction{Key: w.key(c), Prediction: p}})
}

// certify probes a cell at its predicted boundary and one step below, and
// settles it; the outcomes are the recording's under those quotas.
func (w *World) certify(c proto.Cell) {
	w.Helper()
	b := w.View().Records.Get(w.key(c)).Prediction.Boundary
	program := w.Recorded(c.SeqLen, c.Batch, c.ChunkSize)
	for _, quota := range []proto.Bytes{b.Boundary, b.Boundary - c.Step} {
		oom := program.Replay(allocator.Settings{}, allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(quota)}}).OOM
		if oom == (quota == b.Boundary) {
			w.Fatalf("%s at %s: out of memory is %v", c, quota, oom)
		}
		w.run(c, proto.TaskProbe, quota, func(r *proto.Result) {
			if oom {
				r.Outcome, r.Why = proto.OutcomeOOMQuota, "refused by the quota"
			}
		})
	}
	w.Settle(c, registry.Settlement{State: proto.CellCertified, Boundary: b})
}

// Settle ends a cell's search.
func (w *World) Settle(c proto.Cell, s registry.Settlement) {
	w.Helper()
	runs := len(w.View().Records.Get(w.key(c)).Runs)
	w.Apply(registry.Command{Settle: &registry.Settle{Key: w.key(c), Settlement: s, Runs: runs}})
}

// SettlePredicted gives each cell that is in work its prediction as the result, as a sweep does that tests only some.
func (w *World) SettlePredicted() {
	w.Helper()
	for _, id := range w.View().Sweeps[sweepID].Cells {
		record := w.View().Records.Get(registry.Key{Origin: w.origin, Cell: id})
		if record.Settled == nil {
			w.Settle(record.Cell, registry.Settlement{State: proto.CellPredicted, Boundary: record.Prediction.Boundary})
		}
	}
}

// program commits the program of some recorded cells.
func (w *World) program(cells []proto.Cell) {
	w.Helper()
	set := registry.SetProgram{Family: registry.FamilyOf(w.origin, cells[0]), Tested: string(allocator.Untested)}
	var recordings []allocator.Recording
	for _, c := range cells {
		events := w.load(c.SeqLen, c.Batch, c.ChunkSize).events
		recordings = append(recordings, allocator.Recording{SeqLen: c.SeqLen, Batch: c.Batch, Chunk: c.ChunkSize, Events: events})
		set.Inputs = append(set.Inputs, w.View().Records.Get(w.key(c)).Recording().Trace.Digest)
	}
	slices.Sort(set.Inputs)
	model, err := models.Load(fmt.Sprint(set.Inputs), cacheLimit, func() (memoryModel, int, error) {
		family, err := allocator.BuildFamily(recordings)
		if err != nil {
			return memoryModel{}, 0, err
		}
		text, err := json.Marshal(family)
		return memoryModel{text, family.Domains()}, 0, err
	})
	w.check(err)
	set.Program = trace.DigestOf(model.text)
	w.programs[set.Program] = model.text
	for _, d := range model.domains {
		set.Domains = append(set.Domains, registry.ProgramDomain{SeqLen: proto.Range{d.SeqLenFrom, d.SeqLenTo}, Batch: proto.Range{d.BatchFrom, d.BatchTo}, Partial: d.Partial})
	}
	w.Apply(registry.Command{SetProgram: &set})
}

// fit commits the coefficients of recorded cells.
func (w *World) fit(cells []proto.Cell) {
	w.Helper()
	var set registry.SetCoefficients
	var points []fit.Point
	var group proto.Group
	for _, c := range cells {
		r := w.View().Records.Get(w.key(c))
		m := r.Recording().Meters
		set.Key, group = registry.GroupOf(r), r.Group()
		set.Evidence = append(set.Evidence, r.Recording().Task)
		points = append(points, fit.Point{SeqLen: c.SeqLen, Batch: c.Batch, Allocated: int64(*m.PeakAllocated), Reserved: int64(*m.PeakReserved),
			Process: int64(*m.ProcessPeak), Weights: int64(*m.Weights), Context: int64(*m.Context)})
	}
	models, err := fit.Fit(points, fit.Options{})
	w.check(err)
	for _, m := range models {
		text, err := json.Marshal(m)
		w.check(err)
		doc := proto.Coefficients{Group: group, QuotaKind: set.Key.QuotaKind, Origin: w.origin,
			Target: string(m.Target), Points: m.Points,
			ResidualMaxRel: m.ResidualMaxRel, Domain: proto.Domain{SeqLen: m.Domain.SeqLen, Batch: m.Domain.Batch}, Model: text}
		for _, term := range m.Terms {
			doc.Terms = append(doc.Terms, proto.Term(term))
		}
		set.Models = append(set.Models, doc)
	}
	slices.Sort(set.Evidence)
	w.Apply(registry.Command{SetCoefficients: &set})
}

// check fails the test on an error.
func (w *World) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}
