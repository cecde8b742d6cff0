package inventory

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	mib          = proto.MiB
	cardTotal    = 24 * proto.GiB
	usualContext = 500 * mib
)

// card is how a GPU differs from the usual one. The zero value is ordinary.
type card struct {
	less, occupied, context, boundary proto.Bytes
	torch                             string
	// change alters the run with this number, counted from 0.
	change func(number int, run *registry.CheckedRun)
}

func (c card) sighting(number int) registry.Sighting {
	s := registry.Sighting{ID: idOf(number), Origin: proto.OriginMeasured, Online: true, Card: proto.Card{Total: cardTotal - c.less},
		Stack: proto.Stack{GPU: "L4", Driver: "580", Torch: "2.11"}}
	if c.torch != "" {
		s.Stack.Torch = c.torch
	}
	return s
}

func idOf(number int) proto.AgentID { return proto.AgentID(fmt.Sprint("gpu-", number)) }

// boundaryOf is the boundary of a cell on this card: its length in MiB, and the card's own part.
func (c card) boundaryOf(cell proto.Cell) proto.Bytes {
	return proto.Bytes(cell.SeqLen)*mib + c.boundary
}

// fleet is a view that tests fill by hand.
type fleet struct {
	t *testing.T
	registry.View
}

// certify adds or replaces two cells, as measured on a GPU. With remeasured, it keeps the earlier results as a later sweep does.
func (f *fleet) certify(number int, on card, remeasured bool) {
	f.AppliedIndex += 10
	for _, length := range []int{1000, 2000} {
		cell := proto.Cell{Workload: proto.Workload{Name: "job"}, GPU: "L4", Driver: "580", SeqLen: length, Batch: 1, QuotaKind: proto.QuotaAllocator, Step: 2 * mib}
		s, boundary := on.sighting(number), on.boundaryOf(cell)
		meters := proto.Meters{PeakAllocated: new(boundary - 10*mib), PeakReserved: &boundary, ProcessPeak: new(boundary + usualContext + on.context)}
		record := &registry.Record{Key: registry.Key{Origin: proto.OriginMeasured, Cell: cell.ID()}, Cell: cell,
			Runs:    []registry.Run{{Kind: proto.TaskProbe, Quota: boundary, Outcome: proto.OutcomePass, Agent: s.ID, Stack: s.Stack, Card: s.Card, Meters: meters, Index: f.AppliedIndex}},
			Settled: &registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: boundary}}}
		if remeasured {
			old := *f.Records.Get(record.Key)
			old.Replaced, record.Earlier = f.AppliedIndex-1, []*registry.Record{&old}
		}
		f.Records = f.Records.With(record)
	}
}

// check puts a GPU into the inventory, with a finished check.
func (f *fleet) check(number int, c card) {
	f.AppliedIndex++
	gpu := &registry.GPU{Sighting: c.sighting(number)}
	f.Inventory.GPUs[gpu.ID] = gpu
	starts := StartChecks(f.View, []proto.AgentInfo{{ID: gpu.ID, Origin: gpu.Origin, Stack: gpu.Stack}}, false)
	check := &registry.GPUCheck{Index: f.AppliedIndex, Stack: gpu.Stack, Card: gpu.Card, Cells: starts[0].Cells}
	for gpu.Check = check; ; {
		next, problem := NextRun(gpu)
		if next == nil {
			check.Ended, check.Problem = time.Unix(1, 0), problem
			return
		}
		run := registry.CheckedRun{Cell: next.ID, Quota: next.Quota, Outcome: proto.OutcomeOOMQuota, Torch: gpu.Stack.Torch, Allocated: mib, Occupied: c.occupied}
		if own := c.boundaryOf(next.Cell); next.Quota >= own {
			run.Outcome, run.Allocated, run.Context = proto.OutcomePass, own-10*mib, usualContext+c.context
		}
		if c.change != nil {
			c.change(len(check.Runs), &run)
		}
		if check.Runs = append(check.Runs, run); len(check.Runs) > 6 {
			f.t.Fatalf("%s makes more than six runs: %+v", gpu.ID, check.Runs)
		}
	}
}

// newFleet certifies the cells on one GPU, which is the first of the cards if its number is 0, and checks the cards.
func newFleet(t *testing.T, number int, certifier card, cards ...card) *fleet {
	f := &fleet{t, registry.View{Inventory: registry.Inventory{GPUs: map[proto.AgentID]*registry.GPU{}}}}
	f.certify(number, certifier, false)
	for i, c := range cards {
		f.check(i, c)
	}
	return f
}

// want compares the verdicts, which are written as good, unknown, or the differences in MiB. "!" marks a GPU that is set aside.
func (f *fleet) want(want string) Verdicts {
	f.t.Helper()
	verdicts := Judge(f.View)
	var got []string
	for i := range len(verdicts) {
		m := verdicts[idOf(i)]
		text := choose(m.Verdict == proto.GPUDiffers, "", string(m.Verdict))
		for _, d := range m.Differences {
			text += fmt.Sprintf("%s%+d", d.Reading, d.Bytes/mib)
		}
		got = append(got, text+choose(m.SetAside, "!", ""))
	}
	if strings.Join(got, " ") != want {
		f.t.Fatalf("the verdicts are %q, want %q", strings.Join(got, " "), want)
	}
	return verdicts
}

// setOutcome replaces the outcomes of some runs.
func setOutcome(outcome proto.Outcome, numbers ...int) func(int, *registry.CheckedRun) {
	return func(number int, run *registry.CheckedRun) {
		if slices.Contains(numbers, number) {
			run.Outcome, run.Why = outcome, "Xid 79"
		}
	}
}

func TestVerdicts(t *testing.T) {
	const elsewhere = 99 // a certifying GPU that was not checked
	var usual card
	large, small, ecc, torch := card{context: 64 * mib}, card{context: -64 * mib}, card{less: 1536 * mib}, card{boundary: 100 * mib, torch: "2.12"}
	ownTorch := card{boundary: 100 * mib, change: func(_ int, run *registry.CheckedRun) { run.Torch = "2.12" }}
	for _, c := range []struct {
		name      string
		number    int
		certifier card
		cards     []card
		want, why string // why is about the last GPU
	}{
		{"one GPU", 0, usual, []card{usual}, "good", "No other GPU"},
		{"one GPU that has changed", 0, usual, []card{large}, "context+64", "--remeasure"},
		{"one GPU that has replaced the others", elsewhere, usual, []card{large}, "context+64", "--remeasure"},
		{"one GPU whose ECC was turned on", 0, usual, []card{ecc}, "usable_memory-1536", "--remeasure"},
		{"one GPU that needs less now", 0, usual, []card{{context: -64 * mib, boundary: -64 * mib}}, "good", ""},
		{"one GPU with a desktop", 0, usual, []card{{occupied: 400 * mib}}, "good", ""},
		{"one GPU with a leftover process", 0, usual, []card{{occupied: 4000 * mib}}, "occupied_memory+4000", "leftover"},
		{"one GPU under a new torch", 0, usual, []card{torch}, "good", ""},
		{"a tie names the worse and sets nobody aside", 0, usual, []card{usual, large}, "good context+64", "Check more GPUs"},
		{"a tie in which the worse certified", 1, large, []card{usual, large}, "good context+64", ""},
		{"a tie of memory in which the smaller certified", 1, ecc, []card{usual, ecc}, "good usable_memory-1536", "ECC is on"},
		{"the certifying run breaks a tie", elsewhere, usual, []card{usual, large}, "good context+64!", "exceed"},
		{"two against two", 0, usual, []card{usual, usual, large, large}, "good good context+64 context+64", "not set aside"},
		{"a new torch is no fault", 0, usual, []card{usual, usual, torch}, "good good good", "No other GPU"},
		{"a command has another torch", 0, usual, []card{usual, usual, ownTorch}, "good good boundary+100!", "(2.12, not 2.11)"},
		{"the certifying GPU is odd", 2, small, []card{usual, usual, small}, "good good context-64!", "are safe"},
		{"its boundary is wrong for the others", 2, card{boundary: 100 * mib}, []card{usual, usual, {boundary: 100 * mib}}, "good good boundary+100!", "100 MiB more"},
		{"one step is enough", 0, usual, []card{usual, usual, {boundary: 2 * mib}}, "good good boundary+2!", "at least 2 MiB more"},
		{"one step less", 0, usual, []card{usual, usual, {boundary: -2 * mib}}, "good good boundary-2!", "at least 2 MiB less"},
		{"the tolerance", 0, usual, []card{usual, usual, usual, {context: 16 * mib, less: 16 * mib, occupied: 16 * mib}, {context: 17 * mib}}, "good good good good context+17!", ""},
		{"a smaller size of the model", 0, usual, []card{usual, usual, {less: 12288 * mib}}, "good good usable_memory-12288!", "another size"},
		{"ECC is off on one", 0, ecc, []card{ecc, ecc, usual}, "good good usable_memory+1536!", "ECC is off"},
		{"only one has no display", 0, usual, []card{{occupied: 99 * mib}, {occupied: 99 * mib}, usual}, "good good good", ""},
		{"all have changed", 0, usual, []card{{boundary: 40 * mib}, {boundary: 40 * mib}}, "boundary+40 boundary+40", "out of date"},
		{"all have a new torch, and one is odd", 0, usual, []card{torch, torch, {boundary: 300 * mib, torch: "2.12"}}, "good good boundary+200!", "200 MiB more"},
		{"a passing process", 0, usual, []card{usual, usual, {change: func(n int, run *registry.CheckedRun) { run.Occupied = proto.Bytes(n) * proto.GiB }}}, "good good good", ""},
		{"a context that is high in one run", 0, usual, []card{usual, usual, {change: func(n int, run *registry.CheckedRun) { run.Context += choose(n == 0, 99*mib, 0) }}}, "good good good", ""},
		{"a context that cannot be read", 0, usual, []card{usual, usual, {change: func(_ int, run *registry.CheckedRun) { run.Context = 0 }}}, "good good good", ""},
		{"one failure at the boundary", 0, usual, []card{usual, usual, {change: setOutcome(proto.OutcomeOOMQuota, 0)}}, "good good good", ""},
		{"one crash", 0, usual, []card{usual, usual, {change: setOutcome(proto.OutcomeCrash, 1)}}, "good good good", ""},
		{"two crashes", 0, usual, []card{usual, usual, {change: setOutcome(proto.OutcomeCrash, 0, 1)}}, "good good unknown", "twice as crash: Xid 79"},
		{"a crash at every quota", 0, usual, []card{usual, usual, {change: setOutcome(proto.OutcomeCrash, 0, 2, 4)}}, "good good unknown", "too many of its runs"},
		{"a card that is full", 0, usual, []card{usual, usual, {occupied: 23000 * mib, change: setOutcome(proto.OutcomeOOMDevice, 0, 1)}}, "good good occupied_memory+23000!", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			if why := newFleet(t, c.number, c.certifier, c.cards...).want(c.want)[idOf(len(c.cards)-1)].Why; !strings.Contains(why, c.why) {
				t.Errorf("%q lacks %q", why, c.why)
			}
		})
	}
}

func TestAJobThatVariesFromRunToRunNamesNobody(t *testing.T) {
	// failsAt lets runs at the boundaries of some cells fail, each of them so many times.
	failsAt := func(times int, lengths ...proto.Bytes) card {
		failures := map[proto.Bytes]int{}
		return card{change: func(_ int, run *registry.CheckedRun) {
			if failures[run.Quota]++; slices.Contains(lengths, run.Quota/mib) && failures[run.Quota] <= times {
				run.Outcome = proto.OutcomeOOMQuota
			}
		}}
	}
	f := newFleet(t, 0, card{}, card{}, card{}, failsAt(2, 1000), failsAt(2, 1000, 2000))
	f.want("good good good boundary+2!")
	f.check(4, failsAt(1, 1000, 2000)) // which shows that the cells vary
	f.check(5, card{boundary: 64 * mib})
	f.want("good good good good good boundary+64!")

	f = newFleet(t, 0, card{})
	for _, r := range f.Records.All() {
		r.Settled.Reason = "the job frees memory in a different order each time"
	}
	for i, c := range []card{{}, {}, failsAt(2, 1000, 2000), {context: 64 * mib}} {
		f.check(i, c)
	}
	f.want("good good good context+64!")
}

// With 40 MiB of noise, runs that lie up to 96 MiB apart agree. Under a new torch the job needs about that much more.
func TestGPUsThatAgreeWithinTheNoiseDoNotDiffer(t *testing.T) {
	f := newFleet(t, 0, card{})
	for _, r := range f.Records.All() {
		lower := r.Runs[0]
		lower.Meters.PeakAllocated = new(*lower.Meters.PeakAllocated - 40*mib)
		r.Runs = append(r.Runs, lower)
	}
	for number, more := range []proto.Bytes{80, 90, 110} {
		f.check(number, card{torch: "2.12", boundary: more * mib})
	}
	f.want("good good good")

	f.check(3, card{torch: "2.12", boundary: 86 * mib})
	f.check(4, card{torch: "2.12", boundary: 400 * mib})
	f.want("good good good good boundary+314!")
}

func TestReadingsOutliveTheBoundaryOfAnOddGPU(t *testing.T) {
	odd := card{boundary: 100 * mib}
	f := newFleet(t, 3, odd, card{}, card{}, card{}, odd)
	f.certify(0, card{}, false)
	f.check(4, odd)
	f.want("good good good boundary+100! boundary+100!")
}

func TestReadingsAreNotComparedWithLaterResults(t *testing.T) {
	f := newFleet(t, 0, card{}, card{}, card{})
	f.certify(0, card{context: -64 * mib}, false) // as when a lost trace is recorded again after the job has changed
	f.want("good good")
}

func TestWhichCellsOfAnotherTorchRunAgain(t *testing.T) {
	behind := card{boundary: 100 * mib, torch: "2.10"}
	f := newFleet(t, 2, behind, card{}, card{}, behind)
	spoiled := func() int {
		online := agentsOf(proto.OriginMeasured, "580", 0, 3)
		online[0].State = proto.AgentIdle
		return len(Judge(f.View).Spoiled(f.View, online))
	}
	if f.want("good good good"); spoiled() != 0 {
		t.Error("a sweep of before the others were upgraded is run again")
	}
	for _, r := range f.Records.All() {
		r.Runs = append(r.Runs, registry.Run{Agent: idOf(0), Stack: card{}.sighting(0).Stack, Outcome: proto.OutcomePass})
		break
	}
	if n := spoiled(); n != 2 {
		t.Errorf("%d cells run again of a sweep that both versions shared, want 2", n)
	}
	gpu := f.Inventory.GPUs[idOf(1)]
	gpu.Previous, gpu.Check = gpu.Check, &registry.GPUCheck{Stack: gpu.Stack, Card: gpu.Card}
	if spoiled() != 0 {
		t.Error("cells run again while a check could still change the majority")
	}
}

func TestOldReadingsDoNotOutvoteTheNewNormal(t *testing.T) {
	for _, grown := range []card{{boundary: 100 * mib}, {context: 100 * mib}} {
		f := newFleet(t, 0, card{}, card{}, card{}, card{})
		f.certify(0, card{}, true)
		f.want("good good good")
		f = newFleet(t, 0, card{}, card{}, card{}, card{})
		f.certify(0, grown, true)
		f.check(3, grown)
		if m := f.want("unknown unknown unknown good")[idOf(0)]; !m.IsDue(false, time.Unix(2, 0)) || !strings.Contains(m.Why, "measured again") {
			t.Errorf("%+v", m)
		}
	}
}

func TestChecksUseTheSameCellsThatTheirAgentsCanRun(t *testing.T) {
	f := newFleet(t, 0, card{}, card{})
	first := f.Inventory.GPUs[idOf(0)]
	quick := *f.Records.Get(registry.Key{Origin: first.Origin, Cell: first.Check.Cells[0].ID})
	quick.Cell.Workload.Name, quick.Key.Cell, quick.Runs = "esmfold", "quick", slices.Clone(quick.Runs)
	quick.Runs[0].Seconds = -1
	f.Records = f.Records.With(&quick)
	agent := proto.AgentInfo{ID: "new", Origin: first.Origin, Stack: first.Stack}
	withESMFold := agent
	withESMFold.Stack.Transformers = "5"
	uses := func(a proto.AgentInfo) bool {
		return slices.ContainsFunc(StartChecks(f.View, []proto.AgentInfo{a}, true)[0].Cells, func(c registry.CheckedCell) bool { return c.ID == "quick" })
	}
	if uses(withESMFold) {
		t.Error("a new GPU got other cells than the checked one")
	}
	if first.Check = nil; uses(agent) || !uses(withESMFold) {
		t.Error("the quickest cell must go to the agents that have its workload, and to no others")
	}
}

func TestALargerBoundaryIsStoredOnce(t *testing.T) {
	grown := card{boundary: 40 * mib}
	f := newFleet(t, 0, card{}, grown, grown)
	find := func() registry.Increases { return Judge(f.View).FindIncreases(f.View) }
	f.Inventory.Increases = find()
	if got := f.Inventory.Increases; len(got) != 1 || got.Outside() != 0 || got.Inside(1000*mib) != 40*mib || got.Inside(4000*mib) != 80*mib ||
		got.For(proto.OriginMeasured, "L4", "580", "other") != nil {
		t.Fatalf("%+v", got)
	}
	f.check(2, grown)
	if got := find(); got != nil {
		t.Errorf("another check adds %+v", got)
	}
	f.certify(0, grown, true)
	if got := find(); got != nil {
		t.Errorf("measuring again adds %+v", got)
	}
}

func TestACardWithLessUsableMemoryDiffersAlthoughItsTotalIsTheSame(t *testing.T) {
	f := newFleet(t, 0, card{}, card{}, card{}, card{})
	for i, reserved := range []proto.Bytes{400 * mib, 400 * mib, 912 * mib} {
		f.Inventory.GPUs[idOf(i)].Baseline = proto.Baseline{Context: 400 * mib, Usable: cardTotal - reserved}
	}
	f.want("good good usable_memory-512!")
	if got := f.listUncovered(); !slices.Equal(got, []string{"gpu-2 gpu_differs"}) {
		t.Errorf("not covered are %q", got)
	}
}

func TestGrowthThatTheBaselineDoesNotShowIsNamed(t *testing.T) {
	f := newFleet(t, 0, card{}, card{context: 64 * mib}, card{context: 64 * mib})
	if got := f.listUncovered(); !slices.Equal(got, []string{"gpu-0 gpu_differs", "gpu-1 gpu_differs"}) {
		t.Errorf("not covered are %q", got)
	}
}

// listUncovered returns the host of each GPU that no answer covers, with the reason.
func (f *fleet) listUncovered() (hosts []string) {
	for _, gap := range Describe(f.View).Get(proto.OriginMeasured, "L4", "580").FindCommonGaps() {
		for _, member := range gap.Members {
			hosts = append(hosts, member.Host+" "+string(gap.Reason))
		}
	}
	slices.Sort(hosts)
	return hosts
}
