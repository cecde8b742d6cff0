package quota_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// randomRegistry changes a registry at random, in more ways than a fleet would: any cell may come, go or get any state.
type randomRegistry struct {
	*rand.Rand
	view registry.View
	// oddness is the chance of each departure from the usual, such as another torch or a run that takes more.
	oddness float64
}

const (
	madeUpJob    = "myjob:run"
	madeUpGPU    = "NVIDIA L4"
	madeUpOrigin = proto.OriginMeasured
	madeUpCard   = 22 * proto.GiB
	// madeUpContext is the usual CUDA context.
	madeUpContext = 500 * proto.MiB
	// fragmentation is how much more a run reserves than its tensors take.
	fragmentation = 50 * proto.MiB
)

var (
	madeUpDrivers = []string{"580.1", "590.2"}
	madeUpTorches = []string{"2.11.0", "2.12.0"}
	madeUpSweeps  = []proto.MatrixID{"first", "second"}
	// madeUpCopies are the states of the job's files. The last is a version of its own.
	madeUpCopies = []proto.CopyID{"original", "commented", "edited"}
)

const editedVersion = "v2"

func newRandomRegistry(seed uint64) *randomRegistry {
	r := &randomRegistry{Rand: rand.New(rand.NewPCG(seed, 112))}
	r.oddness = []float64{0.01, 0.04, 0.1, 0.3}[r.IntN(4)]
	r.view.Sweeps = map[proto.MatrixID]*registry.Sweep{}
	for _, id := range madeUpSweeps {
		sweep := &registry.Sweep{ID: id, Name: string(id), Origin: madeUpOrigin}
		sweep.Index = r.nextIndex()
		r.view.Sweeps[id] = sweep
	}
	for range 4 {
		r.changeGPU()
	}
	if r.IntN(2) == 0 {
		r.changeCopies()
	}
	return r
}

func (r *randomRegistry) nextIndex() uint64 {
	r.view.AppliedIndex++
	return r.view.AppliedIndex
}

func (r *randomRegistry) isOdd() bool { return r.Float64() < r.oddness }

func (r *randomRegistry) isVeryOdd() bool { return r.Float64() < r.oddness*r.oddness }

// usually returns the first of some values, and now and then another.
func usually[T any](r *randomRegistry, values ...T) T {
	if r.isOdd() {
		return values[1+r.IntN(len(values)-1)]
	}
	return values[0]
}

func anyOf[T any](r *randomRegistry, values ...T) T { return values[r.IntN(len(values))] }

// step makes one change.
func (r *randomRegistry) step() {
	switch n := r.IntN(100); {
	case n < 2:
		r.changeGPU()
	case n < 3 && r.isOdd():
		r.addIncrease(anyOf(r, madeUpDrivers...), anyOf(r, madeUpJob, ""))
	case n < 4 && r.view.Jobs.Index > 0:
		r.changeCopies()
	case n < 10:
		r.storeFit()
	case n < 13:
		r.view.Records = r.view.Records.Without(registry.Key{Origin: madeUpOrigin, Cell: r.drawCell().ID()})
	default:
		r.view.Records = r.view.Records.With(r.drawRecord())
	}
}

func (r *randomRegistry) drawEnv() map[string]string {
	conf := anyOf(r, "", "", "expandable_segments:True", "max_split_size_mb:32", "max_split_size_mb:64")
	if conf == "" {
		return map[string]string{}
	}
	return map[string]string{allocator.EnvConf: conf}
}

func (r *randomRegistry) drawWorkload() proto.Workload {
	w := proto.Workload{Name: madeUpJob}
	if r.view.Jobs.Index > 0 && r.isVeryOdd() {
		return w.WithJobVersion(editedVersion)
	}
	return w
}

func (r *randomRegistry) drawCell() proto.Cell {
	return proto.Cell{
		Workload:  r.drawWorkload(),
		GPU:       madeUpGPU,
		Driver:    madeUpDrivers[r.IntN(4)/3],
		Torch:     usually(r, "", madeUpTorches[0], madeUpTorches[1]),
		SeqLen:    10*(1+r.IntN(5)) + usually(r, 0, 1, 5),
		Batch:     anyOf(r, 1, 1, 2, 4) + usually(r, 0, 1),
		Env:       r.drawEnv(),
		QuotaKind: usually(r, proto.QuotaAllocator, proto.QuotaProcess),
		Step:      usually(r, proto.DefaultStep, 64*proto.MiB),
	}
}

// madeUpNeed returns the usual boundary of a size, inside the allocator.
func madeUpNeed(length, batch int) proto.Bytes { return proto.Bytes(1000+20*length*batch) * proto.MiB }

// drawRecord returns a cell in any state, which may be measured again.
func (r *randomRegistry) drawRecord() *registry.Record {
	cell := r.drawCell()
	record := r.measure(cell)
	old := r.view.Records.Get(record.Key)
	if old == nil {
		return record
	}
	record.Sweeps = old.Sweeps
	record.Check = old.Check
	if old.Settled != nil && r.isOdd() {
		earlier := *old
		earlier.Earlier = nil
		earlier.Replaced = r.nextIndex()
		record.Earlier = []*registry.Record{&earlier}
		record.Carried = old.CountedRuns()
	}
	return record
}

func (r *randomRegistry) measure(cell proto.Cell) *registry.Record {
	record := &registry.Record{Key: registry.Key{Origin: madeUpOrigin, Cell: cell.ID()}, Cell: cell}
	need := madeUpNeed(cell.SeqLen, cell.Batch) + usually[proto.Bytes](r, 0, 40, 300)*proto.MiB
	boundary := proto.Boundary{Boundary: need.RoundUp(cell.Step), BandsKnown: true}
	if cell.QuotaKind != proto.QuotaAllocator {
		boundary.Boundary += 704 * proto.MiB
	}
	if r.IntN(10) == 0 {
		record.Check = &proto.Check{Sweep: madeUpSweeps[0], Round: 1 + r.IntN(2), Cap: usually(r, 2*need, need/2)}
	} else {
		record.Sweeps = []proto.MatrixID{anyOf(r, madeUpSweeps...)}
	}
	settle := func(state proto.CellState, b proto.Boundary) *registry.Record {
		record.Settled = &registry.Settlement{State: state, Boundary: b, Index: r.nextIndex()}
		if state == proto.CellCancelled {
			record.Settled.Reason = anyOf(r, "", registry.AbandonedPrefix)
		}
		return record
	}
	if r.isOdd() && r.IntN(3) == 0 {
		r.run(record, 0, madeUpCard, proto.OutcomeOOMDevice)
		return settle(proto.CellFailed, proto.Boundary{})
	}
	for isRecorded := r.IntN(4) == 0; isRecorded; isRecorded = r.isOdd() {
		r.run(record, 0, need+usually[proto.Bytes](r, 0, 4, 200)*proto.MiB, proto.OutcomePass)
	}
	if !r.isOdd() {
		record.Prediction = &proto.Prediction{Boundary: boundary, PeakAllocated: need - fragmentation}
		record.BorrowedAt = r.nextIndex()
	}
	state := usually(r, proto.CellCertified, proto.CellPredicted, proto.CellBisected, proto.CellAdaptive)
	if state != proto.CellPredicted {
		r.run(record, boundary.Boundary, need+usually[proto.Bytes](r, 0, 200)*proto.MiB, proto.OutcomePass)
		r.run(record, boundary.Boundary-cell.Step, need, proto.OutcomeOOMQuota)
	}
	record.LastIndex = r.nextIndex()
	switch {
	case r.isOdd():
		record.RecordsItself = r.isOdd()
		return record
	case r.isOdd():
		return settle(proto.CellCancelled, proto.Boundary{})
	}
	return settle(state, boundary)
}

// run adds a run that has reserved some memory. Without a quota, it is a recording.
func (r *randomRegistry) run(record *registry.Record, quota, reserved proto.Bytes, outcome proto.Outcome) {
	context := madeUpContext + usually[proto.Bytes](r, 0, -40, -100, 60)*proto.MiB
	kernels := proto.Bytes(100+10*r.IntN(10)) * proto.MiB
	run := registry.Run{
		Task:    proto.TaskID(fmt.Sprint("run-", r.view.AppliedIndex)),
		Index:   r.nextIndex(),
		Kind:    proto.TaskRecord,
		Quota:   quota,
		Outcome: outcome,
		Agent:   r.drawAgent(),
		Stack:   proto.Stack{GPU: madeUpGPU, Driver: record.Cell.Driver, Torch: record.Cell.Torch},
		Card:    proto.Card{Total: madeUpCard},
		Copy:    madeUpCopies[0],
		Meters: proto.Meters{
			PeakAllocated:   new(reserved - fragmentation),
			PeakReserved:    &reserved,
			ProcessPeak:     new(reserved + context + kernels),
			Context:         usually(r, &context, nil),
			BaselineContext: usually(r, context, 0),
			DeviceTotal:     new(madeUpCard),
		},
	}
	if quota > 0 {
		run.Kind = proto.TaskProbe
	}
	if run.Stack.Torch == "" {
		run.Stack.Torch = usually(r, madeUpTorches...)
	}
	if r.isVeryOdd() {
		run.Copy = anyOf(r, madeUpCopies...)
	}
	record.Runs = append(record.Runs, run)
}

func nthAgent(n int) proto.AgentID { return proto.AgentID(fmt.Sprint("gpu-", n)) }

func (r *randomRegistry) drawAgent() proto.AgentID { return nthAgent(r.IntN(4)) }

func (r *randomRegistry) changeGPU() {
	stack := proto.Stack{GPU: madeUpGPU, Driver: anyOf(r, madeUpDrivers...), Torch: usually(r, madeUpTorches...)}
	r.addGPU(r.drawAgent(), stack)
}

func (r *randomRegistry) addGPU(id proto.AgentID, stack proto.Stack) {
	context := madeUpContext + usually[proto.Bytes](r, 0, 60, 120)*proto.MiB
	gpu := &registry.GPU{Sighting: registry.Sighting{
		ID:       id,
		Origin:   madeUpOrigin,
		Host:     string(id),
		Stack:    stack,
		Card:     proto.Card{Total: madeUpCard},
		Online:   !r.isOdd(),
		Baseline: usually(r, proto.Baseline{Context: context, Usable: madeUpCard}, proto.Baseline{}),
	}}
	r.view.Inventory.GPUs = withEntry(r.view.Inventory.GPUs, id, gpu)
	r.view.Inventory.Index = r.nextIndex()
}

// addIncrease adds one of a workload. Without that, it is one of all jobs, as release 0.6.0 stored them.
func (r *randomRegistry) addIncrease(driver, workload string) {
	r.view.Inventory.Increases = r.view.Inventory.Increases.With(registry.Increase{
		Origin:   madeUpOrigin,
		GPU:      madeUpGPU,
		Driver:   driver,
		Workload: workload,
		Index:    r.nextIndex(),
		Bytes:    anyOf[proto.Bytes](r, 40, 60, 200) * proto.MiB,
	})
}

// changeCopies says anew which copy of the job each agent has.
func (r *randomRegistry) changeCopies() {
	w := proto.Workload{Name: madeUpJob}
	job := &registry.Job{ID: w.JobID(madeUpOrigin), Origin: madeUpOrigin, Workload: w}
	for _, id := range madeUpCopies {
		job.Copies = append(job.Copies, registry.Copy{JobCopy: proto.JobCopy{ID: id}})
	}
	job.Copies[len(job.Copies)-1].Version = editedVersion
	agents := map[proto.AgentID]*registry.AgentJobs{}
	for _, id := range slices.Sorted(maps.Keys(r.view.Inventory.GPUs)) {
		state := proto.JobState{Copy: usually(r, madeUpCopies...)}
		agents[id] = &registry.AgentJobs{ID: id, States: map[proto.JobID]proto.JobState{job.ID: state}}
	}
	known := map[proto.JobID]*registry.Job{job.ID: job}
	r.view.Jobs = registry.Jobs{Known: known, Agents: agents, Index: r.nextIndex()}
}

// storeFit stores formulas in two pieces. Now and then they have no needs, like those of an old release.
func (r *randomRegistry) storeFit() {
	c := r.drawCell()
	group := proto.Group{Workload: c.Workload, GPU: c.GPU, Driver: c.Driver, Env: c.Env}
	group.Torch = usually(r, madeUpTorches...)
	domains := []proto.Domain{
		{SeqLen: proto.Range{10, 30}, Batch: proto.Range{1, 4}},
		{SeqLen: proto.Range{31, 50}, Batch: proto.Range{1, 4}},
	}
	var surveyed []formulaset.Size
	for range usually(r, 8, 0) {
		surveyed = append(surveyed, formulaset.Size{SeqLen: 10 * (1 + r.IntN(5)), Batch: 1 + r.IntN(4)})
	}
	set := r.describeFit(group, c.QuotaKind, anyOf[proto.Bytes](r, 20, 100, 400)*proto.MiB, domains, surveyed)
	if old := r.view.Coefficients[set.Key]; old != nil {
		r.view.History = withEntry(r.view.History, set.Key, append(slices.Clip(r.view.History[set.Key]), old))
	}
	r.view.Coefficients = withEntry(r.view.Coefficients, set.Key, set)
}

// describeFit returns a cap and a reserve that lie some margin above the usual boundaries.
func (r *randomRegistry) describeFit(
	group proto.Group, kind proto.QuotaKind, margin proto.Bytes, domains []proto.Domain, surveyed []formulaset.Size,
) *registry.CoefficientSet {
	limit := proto.Coefficients{Group: group, Origin: madeUpOrigin, QuotaKind: kind, Target: proto.TargetCap}
	limit.Terms = []proto.Term{
		{Name: "slack", Value: float64(madeUpNeed(0, 0) + margin)},
		{Name: "BL", Value: float64(madeUpNeed(1, 1) - madeUpNeed(0, 0))},
	}
	var pieces formulaset.Set
	for _, limit.Domain = range domains {
		reserve := formulaset.Add(limit, "context", float64(704*proto.MiB))
		reserve.Target = proto.TargetReserve
		pieces = append(pieces, limit, reserve)
	}
	var survey formulaset.Survey
	for _, size := range surveyed {
		need := formulaset.Need{Size: size, Excess: usually[proto.Bytes](r, 0, 4, 200) * proto.MiB}
		need.Bytes = madeUpNeed(size.SeqLen, size.Batch) + need.Excess
		need.Cap = need.Bytes + 20*proto.MiB
		survey.Needs = append(survey.Needs, need)
	}
	stored, err := pieces.WithNeeds(survey)
	if err != nil {
		panic(err)
	}
	key := registry.KeyOf(limit)
	revision := len(r.view.Revisions(key)) + 1
	return &registry.CoefficientSet{Key: key, Models: stored, Index: r.nextIndex(), Revision: revision}
}

// withEntry returns a copy of a map with one more entry, since older views share the map.
func withEntry[K comparable, V any](old map[K]V, key K, value V) map[K]V {
	next := make(map[K]V, len(old)+1)
	maps.Copy(next, old)
	next[key] = value
	return next
}
