package recording

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

const snapshots = "../../../storage/trace/snapshot/testdata/"

func TestSteadyJobsKeepTheirSmallMargin(t *testing.T) {
	for path, boundary := range map[string]proto.Bytes{
		"testdata/dcgan.parquet": 1148, "testdata/compile-warm.parquet": 4410, "testdata/graphed.parquet": 1704, "testdata/nanogpt-ddp.parquet": 5520,
		snapshots + "diffusion-64.pickle.gz": 152, snapshots + "gpt2-256.pickle.gz": 3356, "../../../agent/sim/traces/L384_B1.parquet": 11014,
		"../../../storage/trace/testdata/llama_L512_B2.parquet": 4352,
	} {
		res := analyze(t, read(t, path))
		if margin := res.Cap/proto.MiB - boundary; res.Least() != boundary*proto.MiB || margin <= 0 || margin > boundary/100+26 || len(res.Warnings) > 0 {
			t.Errorf("%s: boundary %s, cap %s, %q", path, res.Least(), res.Cap, res.Warnings)
		}
	}
}

func TestRealJobsThatDifferFromRunToRun(t *testing.T) {
	// Six orders of this job needed 7228 to 8004 MiB on an H200.
	if res := analyze(t, read(t, "testdata/shuffled-s2.parquet")); res.Cap < 8004*proto.MiB || res.Cap > 9600*proto.MiB || res.Spread.Setting != expandable || res.Spread.RecordedOrderCap > 7350*proto.MiB || res.Spread.RecordedOrderCap <= res.Least() || res.Growth != nil {
		t.Errorf("shuffled: %+v", res.Advice)
	}
	// Its script calls six layers in each step.
	if res := analyze(t, read(t, snapshots+"gnn-100.pickle.gz")); res.Steps != 4 || res.Spread == nil {
		t.Errorf("four graphs of random sizes: %d steps, %q", res.Steps, res.Warnings)
	}
	leak := read(t, "testdata/leak.pickle.gz")
	leak.Meta.DeviceTotal = (1778 + 1600) * proto.MiB
	if g := analyze(t, leak).Growth; g == nil || g.BytesPerStep != 16*proto.MiB || g.FullAtStep < 197 || g.FullAtStep > 200 || g.Line != "leak.py:7" {
		t.Errorf("leak: %#v", g)
	}
	if g := analyze(t, read(t, snapshots+"gpt2-256-oom3000.pickle.gz")).Growth; g != nil {
		t.Errorf("a forward pass that crashed is no leak: %s", g)
	}
	if !analyze(t, read(t, "testdata/compile-cold.parquet")).ColdCompile {
		t.Error("the cold compile was not recognised")
	}
	pool := read(t, "testdata/pool.pickle")
	for total, want := range map[proto.Bytes]bool{150109880320: true, 80 * proto.GiB: false} {
		if pool.Meta.DeviceTotal = total; analyze(t, pool).SizedFromCard != want {
			t.Errorf("on a GPU of %s: sized from it is not %t", total, want)
		}
	}
}

// network invents jobs of several shapes, with one step for each length.
type network struct {
	inference, recurrent, emptiesCache, stacks bool
	leak                                       proto.Bytes
	accumulates                                int // steps for each update; 0 is a job without gradients of its weights
}

func (n network) run(lengths []int) *job {
	j := &job{}
	if n.stacks {
		j.table = snapshot.NewStackTable()
	}
	j.at(1)
	for range 12 {
		j.alloc(36 * proto.MiB)
	}
	output := j.alloc(512)
	var gradients []uint64
	for step, length := range lengths {
		unit, layers := proto.Bytes(length)<<14, 6
		if n.recurrent {
			layers = length / 40
		}
		var saved []uint64
		j.at(2)
		j.free(j.alloc(512))
		j.at(3, "forward")
		for range layers {
			scores, wide := j.alloc(unit*proto.Bytes(length)/100), j.alloc(4*unit)
			j.free(scores)
			narrow := j.alloc(unit)
			if n.inference {
				j.free(wide)
				j.free(narrow)
			} else {
				saved = append(saved, wide, narrow)
			}
		}
		previous, logits := output, j.alloc(30*unit)
		output = j.alloc(2 * unit)
		j.free(previous)
		j.free(logits)
		j.at(0)
		for _, block := range slices.Backward(saved) {
			gradient := j.alloc(3 * unit)
			j.free(block)
			j.free(gradient)
			if n.accumulates > 0 && step%n.accumulates == 0 {
				gradients = append(gradients, j.alloc(36*proto.MiB))
			} else if n.accumulates > 0 {
				j.free(j.alloc(36 * proto.MiB))
			}
		}
		j.at(4)
		for i := 0; step == max(0, n.accumulates-1) && !n.inference && i < 24; i++ {
			j.alloc(36 * proto.MiB)
		}
		for ; len(gradients) > 0 && (step+1)%n.accumulates == 0; gradients = gradients[1:] {
			j.free(gradients[0])
		}
		if n.leak > 0 {
			j.alloc(n.leak)
		}
		if n.emptiesCache {
			j.emptyCache()
		}
	}
	return j
}

func shuffledLengths(seed uint64, steps, epochs int) (all []int) {
	random := rand.New(rand.NewPCG(seed, 1))
	for range epochs {
		for _, i := range random.Perm(steps) {
			all = append(all, 100+900*i/steps)
		}
	}
	return all
}

func TestGrowthOfSteadySteps(t *testing.T) {
	for _, n := range []network{{}, {inference: true}, {leak: 512}, {leak: 3 * proto.MiB}, {inference: true, leak: 40 * proto.MiB}} {
		for _, lengths := range [][]int{slices.Repeat([]int{500}, 6), slices.Repeat([]int{500}, 200), slices.Repeat([]int{500, 500, 500, 200}, 8)} {
			for _, n.stacks = range []bool{false, true} {
				rec, _ := n.run(lengths).record(t, "", allocator.Limit{})
				res := analyze(t, rec)
				if g := res.Growth; res.Spread != nil || (g != nil) != (n.leak > 512) || g != nil && g.BytesPerStep != n.leak || n.stacks && res.Steps != len(lengths) {
					t.Errorf("%+v, %d steps: %d, %q", n, len(lengths), res.Steps, res.Warnings)
				}
			}
		}
	}
}

// Six steps of inference and six layers with a cache allocate alike. Only their stacks differ.
func TestLayersAreNoSteps(t *testing.T) {
	for name, steps := range map[string]int{"layers": 1, "steps": 6, "no stacks": 0} {
		j := &job{}
		if steps > 0 {
			j.table = snapshot.NewStackTable()
		}
		j.at(1)
		for range 6 {
			j.alloc(36 * proto.MiB)
			j.alloc(12 * proto.MiB)
		}
		for range 6 {
			if name == "steps" {
				j.at(2)
			}
			input := j.alloc(50 * proto.MiB)
			j.at(3, "forward")
			blocks := []uint64{input, j.alloc(70 * proto.MiB), j.alloc(90 * proto.MiB), j.alloc(512)}
			j.alloc(20 * proto.MiB)
			for _, block := range slices.Backward(blocks) {
				j.free(block)
			}
		}
		rec, _ := j.record(t, "", allocator.Limit{})
		if res := analyze(t, rec); res.Steps != steps || (res.Growth != nil) != (name == "steps") {
			t.Errorf("%s: %d steps, %q", name, res.Steps, res.Warnings)
		}
	}
}

func TestOneOptimizerStepIsNotEnough(t *testing.T) {
	rec := read(t, "../../tools/memprofile/testdata/train-same.pickle.gz")
	whole, end := analyze(t, rec), 0
	for i, e := range rec.Events {
		if e.Action == allocator.Alloc && slices.ContainsFunc(rec.SiteAt(i).Frames(), createsOptimizerState) {
			end = i + 1
		}
	}
	rec.Events = rec.Events[:end]
	if first := analyze(t, rec); len(whole.Warnings) > 0 || !slices.Contains(first.Warnings, tooFewStepsWarning) {
		t.Errorf("whole run: %q; first step: %q", whole.Warnings, first.Warnings)
	}
}
