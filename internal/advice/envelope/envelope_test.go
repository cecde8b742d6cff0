package envelope

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

const mib = proto.MiB

// readBoundaries reads a table of replays under default settings. Each line is a chunk size
// and a batch size, and then the boundaries in MiB of all lengths from the shortest on.
func readBoundaries(t *testing.T, job string, chunk, shortest int) Replay {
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

func sweep(truth Replay, lengths, batches []int) (cells []Cell) {
	for _, b := range batches {
		for _, l := range lengths {
			cells = append(cells, Cell{l, b, truth(l, b)})
		}
	}
	return cells
}

func withSettings(conf string) proto.Cell {
	return proto.Cell{Env: map[string]string{"PYTORCH_CUDA_ALLOC_CONF": conf}}
}

func linear(l, b int) proto.Bytes { return 1000*mib + proto.Bytes(l*b)*mib }

// capsOf returns the cap at every size of every domain.
func capsOf(t *testing.T, formulas []Formula) map[size]proto.Bytes {
	t.Helper()
	caps := map[size]proto.Bytes{}
	for i, f := range formulas {
		if f.Target != proto.TargetCap {
			continue
		}
		if i >= 12 {
			t.Fatal("there are more than 12 formulas for the cap")
		}
		for b := f.Domain.Batch[0]; b <= f.Domain.Batch[1]; b++ {
			for l := f.Domain.SeqLen[0]; l <= f.Domain.SeqLen[1]; l++ {
				if caps[size{l, b}] > 0 {
					t.Fatalf("length %d at batch %d is in two domains", l, b)
				}
				caps[size{l, b}] = f.Bytes(l, b)
			}
		}
	}
	return caps
}

// compare returns how far the cap lies above the truth, at least and at most, and at how many sizes there is a cap.
func compare(t *testing.T, formulas []Formula, truth Replay) (least, most float64, sizes int) {
	t.Helper()
	least, caps := 1.0, capsOf(t, formulas)
	for at, bytes := range caps {
		excess := float64(bytes)/float64(truth(at.seqLen, at.batch)) - 1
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
				Swept: sweep(truth, []int{128, 448, 768}, batches), Replay: truth, Events: 80_000, Fixed: 8044 * mib, MaxPower: 3}
			name, formulas := fmt.Sprintf("chunk %d, batches %v", chunk, batches), Fit(g)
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
			g.Replay = nil
			if least, _, _ := compare(t, Fit(g), truth); least < 0 {
				t.Errorf("%s, without a model: %.4f below the boundary", name, -least)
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
		g := Group{Swept: sweep(truth, []int{job.shortest, 512, 1024}, []int{job.batch, 9}), Replay: truth, Events: 2000, Fixed: job.fixed, Outside: &outside}
		formulas, replays := Fit(g), 0
		report := func(how string, formulas []Formula) (least float64) {
			least, most, _ := compare(t, formulas, truth)
			t.Logf("%s, %s: %d formulas, %.1f to %.1f %% above", job.name, how, len(formulas)/2, 100*least, 100*most)
			return least
		}
		report("all sizes replayed", formulas)
		caps := capsOf(t, formulas)
		for at, bytes := range caps {
			boundary := truth(at.seqLen, at.batch)
			quota := sizing.Size(sizing.Evidence{Boundary: boundary}.Allow(sizing.Addresses, ""), cards.Card{}).Cap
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
		for _, g.Events = range []int{40_000, 100_000, 400_000} {
			formulas := Fit(g)
			if least := report(fmt.Sprint(g.Events, " events"), formulas); least < 0 || !strings.Contains(formulas[0].Notes[0], "a sample") {
				t.Errorf("%s, with %d events: %.4f above the boundary, %q", job.name, g.Events, least, formulas[0].Notes)
			}
		}
		if first := Fit(g); !reflect.DeepEqual(first, Fit(g)) {
			t.Errorf("%s: two fits differ", job.name)
		}
		g.Replay = nil
		formulas = Fit(g)
		if least := report("no model", formulas); least < 0 || formulas[0].Replays > 0 || !strings.HasPrefix(formulas[0].Notes[0], "not checked") {
			t.Errorf("%s, without a model: %.4f above the boundary, %q", job.name, least, formulas[0].Notes)
		}
	}
}

func TestReplaysStayWithinTheBudget(t *testing.T) {
	for conf, most := range map[string]int64{"": 1400, "garbage_collection_threshold:0.6": 130, "expandable_segments:True": 60} {
		var replays atomic.Int64
		g := Group{Cell: withSettings(conf), Swept: sweep(linear, []int{100, 100_000}, []int{2, 64}), Events: 50_000}
		g.Replay = func(l, b int) proto.Bytes {
			replays.Add(1)
			return linear(l, b)
		}
		if formulas := Fit(g); len(formulas) != 1 || replays.Load() > most || int(replays.Load()) != formulas[0].Replays {
			t.Errorf("%q: %d formulas from %d replays, of which %d were reported", conf, len(formulas), replays.Load(), formulas[0].Replays)
		}
	}
}

// Every length that the fit did not see needs more than its neighbours, by what the rule is meant to cover.
func TestAllowancesCoverLengthsThatWereNotSeen(t *testing.T) {
	const fixed = 8 * proto.GiB
	for _, c := range []struct {
		rule    sizing.Rule
		cell    proto.Cell
		events  int // 0 for no memory model
		percent proto.Bytes
	}{
		{sizing.BetweenReplays, proto.Cell{}, 60_000, 6},
		{sizing.Fragmentation, proto.Cell{}, 400_000, 24},
		{sizing.ChunkSpikes, proto.Cell{ChunkSize: 64}, 60_000, 24},
		{sizing.ChunkSpikes, withSettings("garbage_collection_threshold:0.6"), 60_000, 24},
		{sizing.ChunkSpikes, proto.Cell{Workload: proto.Workload{Name: workloads.ESMFold}, ChunkSize: 64}, 0, 24},
		{sizing.BetweenSweptCells, withSettings("expandable_segments:True"), 0, 6},
		{sizing.Fragmentation, proto.Cell{}, 0, 49},
	} {
		usual := func(l, _ int) proto.Bytes { return fixed + 20*proto.GiB + proto.Bytes(l)*mib }
		g := Group{Cell: c.cell, Swept: sweep(usual, []int{128, 256, 4096}, []int{1}), Fixed: fixed}
		if g.Events = c.events; c.events > 0 {
			g.Replay = usual
		}
		formulas := Fit(g)
		least, most, _ := compare(t, formulas, func(l, b int) proto.Bytes { return usual(l, b) + (usual(l, b)-fixed)*c.percent/100 })
		if least < 0 || most > 0.03 || !slices.ContainsFunc(formulas[0].Margins, func(m proto.Margin) bool { return m.Rule == string(c.rule) }) {
			t.Errorf("%s: the cap is %.4f to %.4f above the boundary, with margins %v", c.rule, least, most, formulas[0].Margins)
		}
	}
}

func TestRunsBoundTheFormula(t *testing.T) {
	for name, change := range map[string]func(*Group){
		"a cell that was swept twice":       func(g *Group) { g.Swept = append(g.Swept, Cell{150, 3, 1450 * mib}, Cell{150, 3, 3000 * mib}) },
		"the same, with the larger first":   func(g *Group) { g.Swept = append(g.Swept, Cell{150, 3, 3000 * mib}, Cell{150, 3, 1450 * mib}) },
		"a check run":                       func(g *Group) { g.Checks = []Cell{{150, 3, 3000 * mib}, {150, 3, 1450 * mib}, {900, 9, 9100 * mib}} },
		"a failed run":                      func(g *Group) { g.Failed = []Cell{{150, 3, 2998 * mib}, {150, 3, 1000 * mib}} },
		"a margin for checks that were off": func(g *Group) { g.MissShare = 1.07 },
	} {
		for _, replay := range []Replay{linear, nil} {
			g := Group{Swept: sweep(linear, []int{100, 200}, []int{2, 4}), Replay: replay}
			change(&g)
			if caps := capsOf(t, Fit(g)); caps[size{150, 3}] < 3010*mib || len(caps) != 101*3 {
				t.Errorf("%s: the cap is %s, and %d sizes have one", name, caps[size{150, 3}], len(caps))
			}
		}
	}
}

func TestRangeHasNoHoles(t *testing.T) {
	truth := func(l, b int) proto.Bytes { // batch 1 takes a cheaper path
		return 8*proto.GiB + proto.Bytes(9000*b*l*l+16*min(b-1, 1)*b*l*l*l)
	}
	upTo600 := func(l, b int) proto.Bytes { return truth(l, b) * proto.Bytes(min(1, 600/l)) }
	var staircase []Cell
	for b := 1; b <= 20; b++ {
		staircase = append(staircase, sweep(truth, []int{10, 420 - 20*b}, []int{b})...)
	}
	twoSweeps := slices.Concat(sweep(truth, []int{128, 256, 512}, []int{1, 2, 8}), sweep(truth, []int{600, 768}, []int{1, 4}))
	for name, c := range map[string]struct {
		group Group
		sizes int
	}{
		"no model":          {Group{Swept: twoSweeps}, 641*4 + 385*4},
		"a model":           {Group{Swept: twoSweeps, Replay: truth}, 641 * 8},
		"a model that ends": {Group{Swept: twoSweeps, Replay: upTo600}, 641*4 + 473*4},
		"one cell":          {Group{Swept: twoSweeps[:1]}, 1},
		"twenty steps":      {Group{Swept: staircase}, 20*201 - 8*20},
	} {
		if least, _, sizes := compare(t, Fit(c.group), truth); least < 0.01 || sizes != c.sizes {
			t.Errorf("%s: at least %.4f above the boundary at %d sizes, want %d", name, least, sizes, c.sizes)
		}
	}
}

func TestPowersAndFixedOverheadAreFoundIfNotGiven(t *testing.T) {
	truth := func(l, b int) proto.Bytes {
		return 1000*mib + proto.Bytes(min(b, 2)-1)*300*mib + proto.Bytes(4000*b*l*l)
	}
	g := Group{Swept: sweep(truth, []int{100, 500}, []int{1, 4}), Replay: truth, Events: 1000}
	formulas := Fit(g)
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

func TestSingleSizeCountsAsActivations(t *testing.T) {
	f := Fit(Group{Swept: []Cell{{256, 2, 3000 * mib}}, Fixed: 1000 * mib, MaxPower: 3})[0]
	if term(f, "fixed") != 1000*mib || term(f, "slack") != 0 || term(f, "BL") < 2000*mib/512 || len(f.Terms) != 3 {
		t.Errorf("the terms are %v", f.Terms)
	}
}
