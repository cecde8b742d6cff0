package recommend_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// These tests ask about small invented fleets whose numbers can be checked by hand. All amounts are in MiB.
// Unless a test says otherwise, a cap is the need plus 1 %, and a reserve is the cap plus 700 + 16.

const (
	mib     = proto.MiB
	ownGPU  = "NVIDIA GeForce RTX 4090"
	expands = "expandable_segments:True"
)

var (
	rewrite = flag.Bool("rewrite", false, "write the answers to testdata, to be reviewed")
	now     = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
)

type (
	records    = []*registry.Record
	recordEdit = func(*registry.Record)
	jobEdit    = func(*answer.Job)
)

// cell returns a record of the workload "toy". Edits of the cell must come before those that add runs.
func cell(length, batch int, edits ...recordEdit) *registry.Record {
	r := &registry.Record{Cell: proto.Cell{Workload: proto.Workload{Name: "toy"}, GPU: ownGPU, Driver: "580.1", SeqLen: length, Batch: batch,
		QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}, Key: registry.Key{Origin: proto.OriginMeasured}}
	for _, edit := range edits {
		edit(r)
	}
	r.Key.Cell = r.Cell.ID()
	return r
}

func ofProcess(r *registry.Record) { r.Cell.QuotaKind = proto.QuotaProcess }

func underDriver(version string) recordEdit {
	return func(r *registry.Record) { r.Cell.Driver = version }
}
func onGPU(name string) recordEdit    { return func(r *registry.Record) { r.Cell.GPU = name } }
func inChunks(size int) recordEdit    { return func(r *registry.Record) { r.Cell.ChunkSize = size } }
func inSteps(step int) recordEdit     { return func(r *registry.Record) { r.Cell.Step = bytesOf(step) } }
func from(o proto.Origin) recordEdit  { return func(r *registry.Record) { r.Key.Origin = o } }
func withConf(conf string) recordEdit { return func(r *registry.Record) { r.Cell.Env = envOf(conf) } }

func ofWorkload(name string, params ...string) recordEdit {
	return func(r *registry.Record) { r.Cell.Workload = proto.Workload{Name: name, Params: mapOf(params)} }
}

func mapOf(pairs []string) map[string]string {
	m := map[string]string{}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		m[name] = value
	}
	return m
}

func bytesOf(amount int) proto.Bytes      { return proto.Bytes(amount) * mib }
func envOf(conf string) map[string]string { return map[string]string{allocator.EnvConf: conf} }

// ran adds a run that is one minute newer than the record's last.
func ran(kind proto.TaskKind, limit int, outcome proto.Outcome) recordEdit {
	return func(r *registry.Record) {
		n := len(r.Runs) + 1
		r.Runs = append(r.Runs, registry.Run{Kind: kind, Quota: bytesOf(limit), Outcome: outcome, Index: uint64(n),
			AppliedTime: now.Add(time.Duration(n-10) * time.Minute), Stack: proto.Stack{Torch: "2.11.0"}})
	}
}

func failedAt(limit int) recordEdit { return ran(proto.TaskProbe, limit, proto.OutcomeOOMQuota) }
func passedAt(limit int) recordEdit { return ran(proto.TaskProbe, limit, proto.OutcomePass) }

func lastRun(edit func(*registry.Run)) recordEdit {
	return func(r *registry.Record) { edit(&r.Runs[len(r.Runs)-1]) }
}

// recorded adds a run without a limit that held so much memory outside the allocator, on a card with 24000 MiB.
func recorded(outside int) recordEdit {
	return func(r *registry.Record) {
		ran(proto.TaskRecord, 0, proto.OutcomePass)(r)
		run := &r.Runs[len(r.Runs)-1]
		run.Steps = &proto.Steps{}
		run.Card.Total, run.Meters = 24500*mib, proto.Meters{PeakReserved: new(1200 * mib), ProcessPeak: new(bytesOf(1200 + outside)), Weights: new(300 * mib),
			Context: new(500 * mib), DeviceTotal: new(24000 * mib), DeviceFreeBefore: new(23900 * mib)}
	}
}

// traced gives the last run the allocations of the toy job at some length.
func traced(length int) recordEdit {
	return lastRun(func(run *registry.Run) { run.Trace = &proto.TraceRef{Digest: proto.Digest(fmt.Sprint(length))} })
}

func onTorch(version string) recordEdit {
	return func(r *registry.Record) {
		for i := range r.Runs {
			r.Runs[i].Stack.Torch = version
		}
	}
}

func settled(state proto.CellState, need int) recordEdit {
	return func(r *registry.Record) {
		r.Settled = &registry.Settlement{State: state, Boundary: proto.Boundary{Boundary: bytesOf(need), BandsKnown: state != proto.CellBisected}}
	}
}

func certified(need int) recordEdit { return settled(proto.CellCertified, need) }

// checked makes the record a check run of some round, which tested a cap.
func checked(round, limit int) recordEdit {
	return func(r *registry.Record) { r.Check = &proto.Check{Sweep: "s", Round: round, Cap: bytesOf(limit)} }
}

// filledCard makes the cell fail, after a run without a cap that ran out of memory.
func filledCard(r *registry.Record) {
	ran(proto.TaskRecord, 0, proto.OutcomeOOMDevice)(r)
	r.Runs[0].Card.Total = 24500 * mib
	settled(proto.CellFailed, 0)(r)
}

func noRetryFrom(limit int) recordEdit {
	return func(r *registry.Record) { r.Settled.Boundary.NoRetry = bytesOf(limit) }
}

func predicted(need int, edits ...func(*proto.Prediction)) recordEdit {
	return func(r *registry.Record) {
		r.Prediction = &proto.Prediction{Boundary: proto.Boundary{Boundary: bytesOf(need), BandsKnown: true}}
		for _, edit := range edits {
			edit(r.Prediction)
		}
	}
}

func byModel(p *proto.Prediction) { p.Program, p.PeakReserved = "model", 1300*mib }

// toyModels are the memory models of the toy job, for single inputs, batches and chunks of 2 and of 256. It has 300 MiB
// of weights. For each token it needs 1 MiB that it frees early and a result of 256 KiB, and for each pair of tokens 4 KiB.
var toyModels = sync.OnceValues(func() (map[proto.Digest]*allocator.Family, error) {
	families := map[proto.Digest]*allocator.Family{}
	for digest, batches := range map[proto.Digest][]int{"single": {1}, "batched": {2, 3, 8}, "chunked": {1}, "wide": {1}} {
		chunk := map[proto.Digest]int{"chunked": 2, "wide": 256}[digest]
		var runs []allocator.Recording
		for _, batch := range batches {
			for _, length := range []int{32, 64, 96, 128, 256, 512} {
				length *= max(1, chunk/32) // a multiple of the chunk size
				event := func(action allocator.Action, tensor int) allocator.Event {
					sizes := []int{300 << 20, batch * length << 20, batch * length * length << 12, batch * length << 18}
					return allocator.Event{Action: action, Addr: uint64(tensor + 1), Size: int64(sizes[tensor])}
				}
				runs = append(runs, allocator.Recording{SeqLen: length, Batch: batch, Chunk: chunk, Events: []allocator.Event{
					event(allocator.Alloc, 0), event(allocator.Alloc, 1), event(allocator.Alloc, 2), event(allocator.FreeRequested, 1), event(allocator.FreeCompleted, 1),
					event(allocator.Alloc, 3), event(allocator.FreeRequested, 2), event(allocator.FreeCompleted, 2)}})
			}
		}
		var err error
		if families[digest], err = allocator.BuildFamily(runs); err != nil {
			return nil, err
		}
	}
	return families, nil
})

func readModel(digest proto.Digest) (*allocator.Family, error) {
	families, err := toyModels()
	if err == nil && families[digest] == nil {
		err = errors.New("no such model")
	}
	return families[digest], err
}

func readTrace(digest proto.Digest) (*allocator.Program, error) {
	var length int
	family, err := readModel("single")
	if fmt.Sscan(string(digest), &length); err != nil || length == 0 {
		return nil, errors.New("no such trace")
	}
	return family.At(length, 1, 0)
}

func fleetOf(all ...*registry.Record) quota.Adviser {
	return quota.Adviser{Now: now, Index: &quota.Index{}, Library: quota.Library{Family: readModel, Recording: readTrace, Answers: new(replay.Answers)},
		View: registry.View{Records: registry.Records{}.With(all...), Programs: map[registry.FamilyKey]*registry.Program{},
			Coefficients: map[registry.GroupKey]*registry.CoefficientSet{}}}
}

// withModels gives a fleet the toy job's memory models, for lengths from 32 to 512 and batches up to 8.
func withModels(a quota.Adviser, edits ...func(*registry.Program)) quota.Adviser {
	for digest, batches := range map[proto.Digest]proto.Range{"single": {1, 1}, "batched": {2, 8}} {
		p := &registry.Program{Digest: digest, Index: 5, Domains: []registry.ProgramDomain{{SeqLen: proto.Range{32, 512}, Batch: batches}}}
		for _, edit := range edits {
			edit(p)
		}
		a.View.Programs[registry.FamilyOf(proto.OriginMeasured, cell(1, batches[0]).Cell)] = p
	}
	return a
}

// chunkedFleet has a memory model for chunks of 2, which covers only even lengths.
func chunkedFleet() quota.Adviser {
	tested := cell(256, 1, inChunks(2), recorded(700), certified(812))
	a := fleetOf(tested)
	a.View.Programs[registry.FamilyOf(proto.OriginMeasured, tested.Cell)] = &registry.Program{Digest: "chunked", Domains: []registry.ProgramDomain{{SeqLen: proto.Range{32, 512}, Batch: proto.Range{1, 1}}}}
	return a
}

// withFormulas stores formulas of one group in a fleet.
func withFormulas(a quota.Adviser, index uint64, formulas ...proto.Coefficients) quota.Adviser {
	key := registry.KeyOf(formulas[0])
	a.View.Coefficients[key] = &registry.CoefficientSet{Key: key, Models: formulas, Index: index}
	return a
}

// linear returns a formula for lengths from 32 to 512 and batches up to 8: a fixed amount, and an amount per token.
func linear(target string, fixed, perToken int, edits ...func(*proto.Coefficients)) proto.Coefficients {
	term := func(name string, amount int) proto.Term {
		return proto.Term{Name: name, Value: float64(bytesOf(amount)), Lo: float64(bytesOf(amount)), Hi: float64(bytesOf(amount))}
	}
	c := proto.Coefficients{Group: cell(1, 1, recorded(0)).Group(), Origin: proto.OriginMeasured, QuotaKind: proto.QuotaAllocator, Target: target,
		Terms: []proto.Term{term("weights", fixed), term("BL", perToken)}, Domain: proto.Domain{SeqLen: proto.Range{32, 512}, Batch: proto.Range{1, 8}}}
	for _, edit := range edits {
		edit(&c)
	}
	return c
}

func job(length, batch int, edits ...jobEdit) answer.Job {
	j := answer.Job{Question: answer.Question{Subject: answer.Subject{Workload: "toy"}, SeqLen: length, Batch: batch,
		Kind: proto.QuotaAllocator}}
	for _, edit := range edits {
		edit(&j)
	}
	return j
}

func process(j *answer.Job) { j.Kind = proto.QuotaProcess }
func device(j *answer.Job)  { j.Kind = proto.QuotaDevice }
func advise(j *answer.Job)  { j.Advise = true }

func driver(names string) jobEdit    { return func(j *answer.Job) { j.Driver = names } }
func gpu(name string) jobEdit        { return func(j *answer.Job) { j.GPU = name } }
func torch(version string) jobEdit   { return func(j *answer.Job) { j.Torch = version } }
func conf(text string) jobEdit       { return func(j *answer.Job) { j.Env = envOf(text) } }
func chunks(size int) jobEdit        { return func(j *answer.Job) { j.ChunkSize = size } }
func margin(amount int) jobEdit      { return func(j *answer.Job) { j.Margin = new(bytesOf(amount)) } }
func memory(amount int) jobEdit      { return func(j *answer.Job) { j.CardMemory = bytesOf(amount) } }
func origin(o proto.Origin) jobEdit  { return func(j *answer.Job) { j.Origin = o } }
func workload(name string) jobEdit   { return func(j *answer.Job) { j.Workload = name } }
func params(pairs ...string) jobEdit { return func(j *answer.Job) { j.Params = mapOf(pairs) } }

// question is a job for a fleet. want is the basis, need, cap and reserve of its answer, or the code of its refusal.
type question struct {
	name  string
	fleet quota.Adviser
	job   answer.Job
	want  string
}

// checkAnswers compares each answer's amounts with want, if that is given, and all else with the test's file in testdata.
func checkAnswers(t *testing.T, questions []question) {
	t.Helper()
	var lines []string
	for _, q := range questions {
		r, err := q.fleet.Answer(q.job)
		got, details := describeAnswer(r, err)
		if q.want != "" && got != q.want {
			t.Errorf("%s: got %q, want %q (%s)", q.name, got, q.want, details)
		}
		lines = append(lines, q.name+": "+got+" | "+details)
	}
	checkLines(t, lines)
}

// checkLines compares lines with those that were reviewed and stored for this test.
func checkLines(t *testing.T, lines []string) {
	t.Helper()
	file, text := "testdata/"+t.Name()+".txt", strings.Join(lines, "\n")+"\n"
	if *rewrite {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	stored, err := os.ReadFile(file)
	want := strings.Split(string(stored), "\n")
	if err != nil || len(want) != len(lines)+1 {
		t.Fatalf("%s does not have these %d lines (%v): run the test with -rewrite", file, len(lines), err)
	}
	for i, line := range lines {
		if line != want[i] {
			t.Errorf("an answer has changed; if it is right, run the test with -rewrite\n got %s\nwant %s", line, want[i])
		}
	}
}

func describeAnswer(r answer.Recommendation, err error) (amounts, details string) {
	if refusal, ok := errors.AsType[*answer.Refusal](err); ok {
		return string(refusal.Code), refusal.Error()
	}
	var parts []string
	add := func(present bool, format string, args ...any) {
		if present {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	for _, m := range r.Margins {
		add(true, "%s +%d", m.Rule, m.Bytes/mib)
	}
	if r.NoRetry != nil {
		add(true, "no retry %d", *r.NoRetry/mib)
	}
	add(r.CardTotal != 24000*mib || r.CardName != ownGPU, "card %q %d", r.CardName, r.CardTotal/mib)
	add(r.UpperBound, "upper bound")
	add(len(r.FailBands) > 0, "bands %v", r.FailBands)
	add(r.Torch != "2.11.0", "torch %q", r.Torch)
	add(r.Domain != nil, "domain %v", r.Domain)
	add(r.ForwardSeconds != 0, "time %v", r.Timing)
	add(r.Stream != nil, "stream %v", r.Stream)
	add(r.Drivers != nil, "drivers %s", r.DriverSummary())
	add(r.Translation != nil, "translated %v", r.Translation)
	for _, e := range r.Evidence {
		add(true, "%s %d", e.What, e.Bytes/mib)
		add(e.Passes+e.Fails != 0, "%d passed, %d failed, %.0f s ago, trace %q", e.Passes, e.Fails, e.AgeSeconds, e.Trace)
	}
	for _, rule := range r.Article {
		add(true, "%.8s %d (%+d) %s", rule.Rule, rule.Asks/mib, rule.Waste/mib, rule.Verdict)
	}
	for _, reason := range r.Reasons {
		words := strings.Fields(reason.Message) // the first words say which remark it is
		add(reason.Code == warning.Remark, "%q", strings.Join(words[:min(3, len(words))], " "))
		add(reason.Code != warning.Remark, "[%s]", reason.Code)
	}
	for _, alt := range append(r.Advice.Remedies, r.Advice.OtherLoadings...) {
		add(true, "%s [%s] need %d cap %d", alt.Describe(), alt.Flags, alt.Boundary/mib, alt.AllocatorCap/mib)
	}
	return fmt.Sprintf("%s %d %d %d",
		r.Basis, r.Boundary/mib, r.AllocatorCap/mib, r.Reserve/mib), strings.Join(parts, "; ")
}
