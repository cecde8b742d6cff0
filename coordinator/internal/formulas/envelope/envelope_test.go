package envelope

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

const mib = proto.MiB

// needs gives a job's boundary at each size, or 0 where it is not known.
type needs func(l, b int) proto.Bytes

// replay is the Find of a job whose memory model is exact. Below the floor, it says up to 3 % too much.
func (truth needs) replay(l, b int, floor proto.Bytes, _ bool) (sizing.Evidence, bool, int64) {
	need := truth(l, b)
	boundary := max(need, min(floor, need*103/100))
	return sizing.Evidence{Boundary: boundary, Kind: sizing.Predicted, Outside: new(600 * mib)}, true, 0
}

// estimate is the Find of a job without a memory model.
func (truth needs) estimate(l, b int, _ proto.Bytes, _ bool) (sizing.Evidence, bool, int64) {
	return sizing.Evidence{Boundary: truth(l, b), Kind: sizing.Estimated}, false, 0
}

// fitCaps returns a group's formulas for the cap.
func fitCaps(g Group) []Formula {
	return slices.DeleteFunc(Fit(g), func(f Formula) bool { return f.Target != proto.TargetCap })
}

// readBoundaries reads a table of replays under default settings. Each line is a chunk size
// and a batch size, and then the boundaries in MiB of all lengths from the shortest on.
func readBoundaries(t *testing.T, job string, chunk, shortest int) needs {
	text, err := os.ReadFile("testdata/" + job + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	table := map[int][]proto.Bytes{}
	for line := range strings.Lines(string(text)) {
		var numbers []proto.Bytes
		for field := range strings.FieldsSeq(line) {
			n, _ := strconv.Atoi(field)
			numbers = append(numbers, proto.Bytes(n))
		}
		if int(numbers[0]) == chunk {
			table[int(numbers[1])] = numbers[2:]
		}
	}
	return func(l, b int) proto.Bytes { return table[b][l-shortest] * mib }
}

func sweep(lengths, batches []int) (sizes []Size) {
	for _, b := range batches {
		for _, l := range lengths {
			sizes = append(sizes, Size{SeqLen: l, Batch: b})
		}
	}
	return sizes
}

func withSettings(conf string) proto.Cell {
	return proto.Cell{Env: map[string]string{"PYTORCH_CUDA_ALLOC_CONF": conf}}
}

var linear needs = func(l, b int) proto.Bytes { return 1000*mib + proto.Bytes(l*b)*mib }

// capsOf returns the cap at every size of every domain.
func capsOf(t *testing.T, formulas []Formula) map[Size]proto.Bytes {
	t.Helper()
	caps := map[Size]proto.Bytes{}
	for i, f := range formulas {
		if f.Target != proto.TargetCap {
			continue
		}
		if i >= 12 {
			t.Fatal("there are more than 12 formulas for the cap")
		}
		for b := f.Domain.Batch[0]; b <= f.Domain.Batch[1]; b++ {
			for l := f.Domain.SeqLen[0]; l <= f.Domain.SeqLen[1]; l++ {
				if caps[Size{SeqLen: l, Batch: b}] > 0 {
					t.Fatalf("length %d at batch %d is in two domains", l, b)
				}
				caps[Size{SeqLen: l, Batch: b}] = f.Bytes(l, b)
			}
		}
	}
	return caps
}

// compare returns how far the cap lies above the truth, at least and at most, and at how many sizes there is a cap.
func compare(t *testing.T, formulas []Formula, truth needs) (least, most float64, sizes int) {
	t.Helper()
	least, caps := 1.0, capsOf(t, formulas)
	for at, bytes := range caps {
		excess := float64(bytes)/float64(truth(at.SeqLen, at.Batch)) - 1
		least, most = min(least, excess), max(most, excess)
	}
	return least, most, len(caps)
}

func term(f Formula, name string) proto.Bytes {
	if i := slices.IndexFunc(f.Terms, func(t proto.Term) bool { return t.Name == name }); i >= 0 {
		return proto.Bytes(f.Terms[i].Value)
	}
	return -1
}

func TestCapCoversEverySizeOfESMFold(t *testing.T) {
	for chunk, limit := range map[int]float64{0: 0.04, 64: 0.10} {
		truth := readBoundaries(t, "esmfold", chunk, 128)
		for _, batches := range [][]int{{1}, {2}, {3}, {8}, {1, 2, 3}} {
			g := Group{Cell: proto.Cell{Workload: proto.Workload{Name: workloads.ESMFold}, ChunkSize: chunk},
				Swept: sweep([]int{128, 448, 768}, batches), Find: truth.replay, Events: 80_000, Fixed: 8044 * mib, MaxPower: 3}
			name, formulas := fmt.Sprintf("chunk %d, batches %v", chunk, batches), fitCaps(g)
			least, most, sizes := compare(t, formulas, truth)
			t.Logf("%s: %d formulas, %.1f to %.1f %% above", name, len(formulas), 100*least, 100*most)
			if least < 0.01 || sizes != 641*len(batches) {
				t.Errorf("%s: at least %.4f above the boundary at %d sizes", name, least, sizes)
			}
			single := slices.DeleteFunc(formulas, func(f Formula) bool { return f.Domain.Batch[0] > 1 })
			if _, most, _ := compare(t, single, truth); most > limit {
				t.Errorf("%s: up to %.4f above the boundary at batch 1", name, most)
			}
			g.Events = 1_000_000
			if least, _, _ := compare(t, Fit(g), truth); least < 0 {
				t.Errorf("%s, from a sample: %.4f below the boundary", name, -least)
			}
		}
	}
}

// The boundaries of these two training jobs jump by up to a third between nearby sizes.
func TestCapCoversEverySizeOfFragmentedJobs(t *testing.T) {
	for _, job := range []struct {
		name            string
		shortest, batch int
		fixed           proto.Bytes
	}{{"gpt", 128, 2, 900 * mib}, {"encoder", 256, 4, 60 * mib}} {
		truth, outside := readBoundaries(t, job.name, 0, job.shortest), 600*mib
		g := Group{Swept: sweep([]int{job.shortest, 512, 1024}, []int{job.batch, 9}), Find: truth.replay, Events: 2000, Fixed: job.fixed}
		formulas, replays := Fit(g), 0
		report := func(how string, formulas []Formula) (least float64) {
			least, most, _ := compare(t, formulas, truth)
			var all []float64
			for at, bytes := range capsOf(t, formulas) {
				all = append(all, float64(bytes)/float64(truth(at.SeqLen, at.Batch))-1)
			}
			slices.Sort(all)
			t.Logf("%s, %s: %d formulas, %.1f to %.1f %% above, median %.1f %%", job.name, how, len(formulas)/2, 100*least, 100*most, 100*all[len(all)/2])
			return least
		}
		report("all sizes replayed", formulas)
		caps := capsOf(t, formulas)
		for at, bytes := range caps {
			boundary := truth(at.SeqLen, at.Batch)
			quota := sizing.Size(sizing.Evidence{Boundary: boundary, Kind: sizing.Predicted}, cards.Card{}).Cap
			if bytes < quota || bytes > boundary*13/10+256*mib {
				t.Fatalf("%s at %v: the cap is %s, the quota %s and the boundary %s", job.name, at, bytes, quota, boundary)
			}
		}
		for i, f := range formulas[:len(formulas)/2] {
			reserve := formulas[len(formulas)/2+i]
			context := term(reserve, "context")
			if term(f, "fixed") != job.fixed || term(f, "slack") < 0 || term(f, "BL2") >= 0 || term(f, "BL3") >= 0 ||
				context < outside+16*mib || context > outside+18*mib || reserve.Bytes(500, 5) != f.Bytes(500, 5)+context {
				t.Errorf("%s: the terms are %v and %v", job.name, f.Terms, reserve.Terms)
			}
			notes := strings.Join(f.Notes, "\n")
			if advises := strings.Contains(notes, "expandable_segments") && strings.Contains(notes, "/v1/quota"); advises != (f.ResidualMaxRel > 0.10) {
				t.Errorf("%s: a formula that wastes %.3f says %q", job.name, f.ResidualMaxRel, notes)
			}
			replays += f.Replays
		}
		if sizes := (1025 - job.shortest) * (10 - job.batch); len(caps) != sizes || replays != sizes {
			t.Errorf("%s: %d of %d sizes have a cap, and %d were replayed", job.name, len(caps), sizes, replays)
		}
		for _, g.Events = range []int{60_000, 400_000} {
			formulas := Fit(g)
			if least := report(fmt.Sprint(g.Events, " events"), formulas); least < 0.02 || !strings.Contains(formulas[0].Notes[0], "a sample") {
				t.Errorf("%s, with %d events: %.4f above the boundary, %q", job.name, g.Events, least, formulas[0].Notes)
			}
		}
		if first := Fit(g); !reflect.DeepEqual(first, Fit(g)) {
			t.Errorf("%s: two fits differ", job.name)
		}
	}
}

func TestReplaysStayWithinTheBudget(t *testing.T) {
	for conf, most := range map[string]int64{"": 1800, "garbage_collection_threshold:0.6": 160, "expandable_segments:True": 60} {
		var replays atomic.Int64
		var asked sync.Map
		g := Group{Cell: withSettings(conf), Swept: sweep([]int{100, 100_000}, []int{2, 64}), Events: 50_000}
		g.Find = func(l, b int, floor proto.Bytes, _ bool) (sizing.Evidence, bool, int64) {
			if _, again := asked.LoadOrStore(Size{SeqLen: l, Batch: b}, true); !again {
				replays.Add(1)
			}
			return linear.replay(l, b, floor, false)
		}
		if formulas := fitCaps(g); len(formulas) != 1 || replays.Load() > most || int(replays.Load()) != formulas[0].Replays {
			t.Errorf("%q: %d formulas from %d replays, of which %d were reported", conf, len(formulas), replays.Load(), formulas[0].Replays)
		}
	}
}

// Every length that the fit did not see needs more than its neighbours, by what the allowance is meant to cover.
func TestAllowancesCoverLengthsThatWereNotSeen(t *testing.T) {
	const fixed = 8 * proto.GiB
	for i, c := range []struct {
		cell    proto.Cell
		events  int // 0 for no memory model
		percent proto.Bytes
	}{
		{proto.Cell{}, 60_000, 6},
		{proto.Cell{}, 400_000, 6},
		{proto.Cell{}, 1 << 24, 24},
		{proto.Cell{ChunkSize: 64}, 60_000, 24},
		{withSettings("garbage_collection_threshold:0.6"), 60_000, 24},
		{proto.Cell{}, 0, 49},
	} {
		var usual needs = func(l, _ int) proto.Bytes { return fixed + 20*proto.GiB + proto.Bytes(l)*mib }
		g := Group{Cell: c.cell, Swept: sweep([]int{128, 256, 8192}, []int{1}), Fixed: fixed, Find: usual.estimate}
		if g.Events = c.events; c.events > 0 {
			g.Find = usual.replay
		}
		formulas := Fit(g)
		least, most, _ := compare(t, formulas, func(l, b int) proto.Bytes { return usual(l, b) + (usual(l, b)-fixed)*c.percent/100 })
		if least < 0 || most > 0.03 || !slices.ContainsFunc(formulas[0].Margins, func(m proto.Margin) bool { return m.Rule == string(sizing.Fragmentation) }) {
			t.Errorf("case %d: the cap is %.4f to %.4f above the boundary, with margins %v", i, least, most, formulas[0].Margins)
		}
	}
}

func TestEverySampleHasTheSizesThatWereRun(t *testing.T) {
	var spike needs = func(l, b int) proto.Bytes {
		return linear(l, b) + map[Size]proto.Bytes{{SeqLen: 1507, Batch: 3}: 9000 * mib}[Size{SeqLen: l, Batch: b}]
	}
	swept := sweep([]int{100, 2000}, []int{2, 4})
	others := []Size{{SeqLen: 1507, Batch: 3}, {SeqLen: 9000, Batch: 9}}
	caps := capsOf(t, Fit(Group{Swept: swept, Others: others, Find: spike.replay, Events: 1 << 22}))
	if caps[Size{SeqLen: 1507, Batch: 3}] < spike(1507, 3) || len(caps) != 1901*3 {
		t.Errorf("the cap is %s, and %d sizes have one", caps[Size{SeqLen: 1507, Batch: 3}], len(caps))
	}
}

func TestRangeHasEverySizeWithEvidenceAndNoHole(t *testing.T) {
	var truth needs = func(l, b int) proto.Bytes { // batch 1 takes a cheaper path
		return 8*proto.GiB + proto.Bytes(9000*b*l*l+16*min(b-1, 1)*b*l*l*l)
	}
	// known gives a boundary up to some length, and to each size that a swept one is as large as.
	known := func(longest int, swept []Size) Group {
		return Group{Swept: swept, Events: 1 << 16, Find: needs(func(l, b int) proto.Bytes {
			if l > longest && !slices.ContainsFunc(swept, func(s Size) bool { return s.SeqLen >= l && s.Batch >= b }) {
				return 0
			}
			return truth(l, b)
		}).replay}
	}
	var staircase []Size
	for b := 1; b <= 20; b++ {
		staircase = append(staircase, sweep([]int{10, 420 - 20*b}, []int{b})...)
	}
	twoSweeps := slices.Concat(sweep([]int{128, 256, 512}, []int{1, 2, 8}), sweep([]int{600, 768}, []int{1, 4}))
	holed, riddled := known(768, twoSweeps), known(768, twoSweeps)
	holed.Holes = []proto.Domain{{SeqLen: proto.Range{300, 399}, Batch: proto.Range{3, 5}}, {SeqLen: proto.Range{769, 900}, Batch: proto.Range{1, 9}}}
	for l := 130; l < 170; l += 2 {
		riddled.Holes = append(riddled.Holes, proto.Domain{SeqLen: proto.Range{l, l}, Batch: proto.Range{1, 8}})
	}
	for name, c := range map[string]struct {
		group Group
		sizes int
	}{
		"no model":          {known(0, twoSweeps), 641*4 + 385*4},
		"a model":           {known(768, twoSweeps), 641 * 8},
		"a model that ends": {known(600, twoSweeps), 641*4 + 473*4},
		"one cell":          {known(0, twoSweeps[:1]), 1},
		"twenty steps":      {known(0, staircase), 3869}, // of 4020, since twenty boxes are too many,
		"a hole":            {holed, 641*8 - 300},
		"twenty holes":      {riddled, 600*8 + 77},
	} {
		if least, _, sizes := compare(t, Fit(c.group), truth); least < 0.01 || sizes != c.sizes {
			t.Errorf("%s: at least %.4f above the boundary at %d sizes, want %d", name, least, sizes, c.sizes)
		}
	}
}

func TestPowersAndFixedOverheadAreFoundIfNotGiven(t *testing.T) {
	var truth needs = func(l, b int) proto.Bytes {
		return 1000*mib + proto.Bytes(min(b, 2)-1)*300*mib + proto.Bytes(4000*b*l*l)
	}
	g := Group{Swept: sweep([]int{100, 500}, []int{1, 4}), Find: truth.replay, Events: 1000}
	formulas := fitCaps(g)
	if _, most, _ := compare(t, formulas, truth); most > 0.04 || len(formulas) != 2 {
		t.Fatalf("%d formulas are up to %.4f above the boundary", len(formulas), most)
	}
	one, more := formulas[0], formulas[1]
	if fixed := term(one, "fixed"); fixed < 1000*mib || fixed > 1040*mib || term(more, "fixed") != fixed || term(more, "slack") < 300*mib || term(more, "BL3") >= 0 {
		t.Errorf("the terms are %v and %v", one.Terms, more.Terms)
	}
	g.MaxPower = 1
	if formulas := Fit(g); slices.ContainsFunc(formulas, func(f Formula) bool { return term(f, "BL2") >= 0 }) {
		t.Errorf("a power that the job lacks: %v", formulas)
	}
}

func TestSlackHoldsTheMarginsThatDoNotGrow(t *testing.T) {
	// The need bends upwards, so the closest line would have no constant beyond the fixed memory.
	var truth needs = func(l, _ int) proto.Bytes { return 1000*mib + proto.Bytes(l*l)*mib/100 }
	for _, f := range fitCaps(Group{Swept: sweep([]int{200, 400}, []int{1}), Find: truth.replay, Events: 1, Fixed: 1000 * mib, MaxPower: 1}) {
		if term(f, "fixed") != 1000*mib || term(f, "slack") != (24+10)*mib {
			t.Errorf("the terms are %v", f.Terms)
		}
	}
}

func TestAPanicInAReplayReachesTheCaller(t *testing.T) {
	defer func() {
		if got := fmt.Sprint(recover()); !strings.HasPrefix(got, "a broken invariant") {
			t.Errorf("recovered %s", got)
		}
	}()
	find := func(l, b int, floor proto.Bytes, _ bool) (sizing.Evidence, bool, int64) {
		if l%64 != 0 { // only these sizes are left to the workers
			panic("a broken invariant")
		}
		return needs(linear).replay(l, b, floor, false)
	}
	Fit(Group{Swept: sweep([]int{64, 128}, []int{1}), Events: 1, Find: find})
}

// Answering such a size may read its recording from the trace store, which the workers must not do.
func TestSizesThatWereRunAreAskedOnceAndBeforeAllOthers(t *testing.T) {
	var mu sync.Mutex
	var asked []Size
	g := Group{Swept: sweep([]int{64, 128}, []int{2, 4}), Others: []Size{{SeqLen: 100, Batch: 3}}, Events: 1}
	g.Find = func(l, b int, floor proto.Bytes, _ bool) (sizing.Evidence, bool, int64) {
		mu.Lock()
		defer mu.Unlock()
		asked = append(asked, Size{SeqLen: l, Batch: b})
		return needs(linear).replay(l, b, floor, false)
	}
	Fit(g)
	run := slices.Concat(g.Swept, g.Others)
	if !slices.Equal(asked[:len(run)], run) || slices.ContainsFunc(asked[len(run):], func(at Size) bool { return slices.Contains(run, at) }) {
		t.Errorf("the sizes were asked in the order %v", asked)
	}
}

func TestAFormulaCoversTheEstimatesOutsideItsSample(t *testing.T) {
	lengths := []int{32, 500, 2000}
	swept := func(l, b int) proto.Bytes { return 300*mib + proto.Bytes(b*l*(l+150))*2048 }
	var chords needs = func(l, b int) proto.Bytes {
		next, _ := slices.BinarySearch(lengths[1:], l)
		from := lengths[next]
		to := lengths[next+1]
		return swept(from, b) + (swept(to, b)-swept(from, b))*proto.Bytes(l-from)/proto.Bytes(to-from)
	}
	for _, batches := range [][]int{{1}, {2, 8}} {
		for at, got := range capsOf(t, fitCaps(Group{Swept: sweep(lengths, batches), Find: chords.estimate})) {
			evidence, _, _ := chords.estimate(at.SeqLen, at.Batch, 0, false)
			if quota := sizing.Size(evidence, cards.Card{}).Cap; got < quota {
				t.Fatalf("at %+v the formula gives %s, and the quota is %s", at, got, quota)
			}
		}
	}
}
