package orders

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/test/epochstest"
	"github.com/oomfleet/oomfleet/proto"
)

// job gives the allocations of a run whose steps have these lengths.
type job func(lengths []int, batch int) []allocator.Event

// score is a language model that scores texts. Two tensors of logits take most of its memory.
func score(lengths []int, batch int) (events []allocator.Event) {
	alloc := func(bytes int) allocator.Event {
		e := allocator.Event{Action: allocator.Alloc, Addr: uint64(len(events) + 1), Size: int64(bytes)}
		events = append(events, e)
		return e
	}
	free := func(blocks ...allocator.Event) {
		for _, e := range blocks {
			events = append(events, allocator.Event{Action: allocator.FreeRequested, Addr: e.Addr, Size: e.Size},
				allocator.Event{Action: allocator.FreeCompleted, Addr: e.Addr, Size: e.Size})
		}
	}

	alloc(150 << 20)
	for i, length := range lengths {
		tokens := length * batch
		ids, mask, hidden := alloc(8*tokens), alloc(tokens), alloc(3072*tokens)
		for layer := range 3 {
			attention, wide := alloc(9216*tokens), alloc(12288*tokens)
			if i == 0 && layer == 0 {
				alloc(32 << 20) // the workspace of cuBLAS
			}
			next := alloc(3072 * tokens)
			free(attention, wide, hidden)
			hidden = next
		}
		logits := alloc(200_000 * tokens)
		free(alloc(200_000*tokens), logits, hidden, mask, ids)
	}
	return events
}

// train returns a job that trains on the lengths, and validates on the first two.
func train(s epochstest.Script) job {
	return func(lengths []int, batch int) []allocator.Event {
		take := func(count int) epochstest.Data {
			return func(int, int) (steps []epochstest.Step) {
				for _, length := range lengths[:min(count, len(lengths))] {
					steps = append(steps, epochstest.Step{SeqLen: length, Batch: batch})
				}
				return steps
			}
		}
		s.Epochs, s.Train, s.Validate, s.Prepares = 1, take(len(lengths)), take(2), true
		return s.Events(0, batch)
	}
}

// predict returns a job's padded steps at a size, from a memory model of other sizes.
func predict(t *testing.T, j job, steps, length, batch int) allocator.Scalable {
	t.Helper()
	var recordings []allocator.Recording
	for _, at := range [][2]int{{128, 2}, {181, 5}, {256, 2}, {301, 8}, {512, 2}, {128, 8}, {256, 8}, {512, 8}} {
		events := j(slices.Repeat(at[:1], steps), at[1])
		recordings = append(recordings, allocator.Recording{SeqLen: at[0], Batch: at[1], Events: events})
	}

	family, err := new(allocator.Family).WithRecordings(recordings, nil)
	if err != nil {
		t.Fatal(err)
	}
	run, err := family.ScalableAt(length, batch, 0)
	if err != nil {
		t.Fatal(err)
	}
	return run
}

func findCap(t *testing.T, run allocator.Scalable) (Loop, proto.Bytes) {
	t.Helper()
	loop, hasSteps := LongRun(run)
	if !hasSteps {
		t.Fatal("no steps were found")
	}
	return loop, loop.FindCap(Search{From: loop.Peak, Passes: 2000, Work: 1 << 21}).Cap
}

// drawDataSet returns the longest input of each of 30 batches, one of which has the full length.
func drawDataSet(random *rand.Rand, length, batch int) []int {
	typical := float64(length) * (0.1 + 0.5*random.Float64())
	lengths := make([]int, 30)
	for i := range lengths {
		for range batch {
			lengths[i] = max(lengths[i], 8, min(length, int(typical*math.Exp(0.6*random.NormFloat64()))))
		}
	}
	lengths[random.IntN(len(lengths))] = length
	return lengths
}

func fitsUnder(t *testing.T, events []allocator.Event, limit proto.Bytes) bool {
	t.Helper()
	result, err := allocator.Replay(events, allocator.Settings{}, allocator.Limit{Cap: int64(limit)})
	if err != nil {
		t.Fatal(err)
	}
	return !result.OOM
}

func countFailures(t *testing.T, j job, length, batch int, limit proto.Bytes) (failures int) {
	t.Helper()
	random := rand.New(rand.NewPCG(5, 5))
	for range 200 {
		if !fitsUnder(t, j(drawDataSet(random, length, batch), batch), limit) {
			failures++
		}
	}
	return failures
}

func TestALongRunCoversDataSetsThatPaddedStepsDoNot(t *testing.T) {
	const length, batch = 453, 7
	for name, c := range map[string]struct {
		job   job
		steps int
	}{
		"large logits":                 {score, 5},
		"large logits, from two steps": {score, 2},
		"large logits, from one step":  {score, 1},
		"training":                     {train(epochstest.Script{}), 5},
		"accumulation":                 {train(epochstest.Script{Accumulate: 2}), 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			loop, found := findCap(t, predict(t, c.job, c.steps, length, batch))
			padded := loop.Peak
			for !fitsUnder(t, c.job(slices.Repeat([]int{length}, c.steps), batch), padded) {
				padded += proto.DefaultStep
			}

			if failures := countFailures(t, c.job, length, batch, padded); failures == 0 {
				t.Errorf("every data set fits the boundary of padded steps, so this job shows nothing")
			}
			limit := found + (found-loop.Peak)/8
			if failures := countFailures(t, c.job, length, batch, limit); failures > 0 {
				t.Errorf("%d data sets fail under %s", failures, limit)
			}
			if found > 2*loop.Peak {
				t.Errorf("tensors of %s get a cap of %s", loop.Peak, found)
			}
		})
	}
}

func TestStepsAreFoundWithoutStacks(t *testing.T) {
	for name, c := range map[string]struct {
		job         job
		steps, want int
	}{
		"inference":               {score, 5, 5},
		"two steps":               {score, 2, 2},
		"training and validation": {train(epochstest.Script{}), 5, 7},
		"kept predictions":        {train(epochstest.Script{KeepPredictions: true, KeepLosses: true}), 5, 7},
	} {
		if starts := findStepStarts(predict(t, c.job, c.steps, 453, 7).Blocks); len(starts) != c.want {
			t.Errorf("%s: the steps begin at %v, want %d of them", name, starts, c.want)
		}
	}
}

func TestAnotherEpochHoldsNoMoreThanTheFirst(t *testing.T) {
	keepsAll := epochstest.Script{Accumulate: 3, KeepGradients: true, KeepLosses: true}
	loop, _ := findCap(t, predict(t, train(keepsAll), 5, 453, 7))

	// Expandable segments lose only parts of pages, so the cap shows what the tensors hold.
	expandable := allocator.Settings{Expandable: true}
	found := loop.FindCap(Search{Settings: expandable, From: loop.Peak, Passes: 100, Work: 1 << 20})
	if found.Cap > loop.Peak+80*proto.MiB {
		t.Errorf("tensors of %s get a cap of %s", loop.Peak, found.Cap)
	}
}

func TestAJobInWhichNothingGrowsHasNoLongRun(t *testing.T) {
	run := allocator.Scalable{Blocks: []allocator.ScalableBlock{{Size: 8 << 20, From: 0, To: 1}}}
	if _, hasSteps := LongRun(run); hasSteps {
		t.Error("it has one")
	}
}

func TestVaryingTheWorstOrdersLeadsToOnesThatAreNeverDrawn(t *testing.T) {
	step := NewStep([]Block{{Size: 1000 << 20, Born: 0, Freed: 0.5, Power: 1}}, nil)
	loop := Loop{Fixed: NewStep(nil, nil)}
	loop.Draw = func(random *rand.Rand) []Turn { return []Turn{{Step: step, Scale: 0.5 * random.Float64()}} }
	search := Search{From: 100 * proto.MiB, Passes: 4000, Work: 4000}

	drawn := loop.FindCap(search).Cap
	loop.Vary = varyTurns
	varied := loop.FindCap(search).Cap

	if drawn > 600*proto.MiB || varied < 1000*proto.MiB {
		t.Errorf("the cap is %s, and %s from new orders alone", varied, drawn)
	}
}
