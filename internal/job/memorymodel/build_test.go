package memorymodel

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// job gives the recording of a length and a batch size.
type job func(length, batch int) Recording

func (j job) grid(lengths []int, batches ...int) (all []Recording) {
	for _, length := range lengths {
		for _, batch := range batches {
			all = append(all, j(length, batch))
		}
	}
	return all
}

func readEvents(t *testing.T, path string) []allocator.Event {
	events, _, err := trace.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return events
}

// dryRuns are simulated recordings of two training steps, made with torch 2.15 on a virtual RTX 5090. "encoder" has
// nn.TransformerEncoder, and "eager" computes its attention scores in float32 with a matrix product.
// "esm2" is one forward pass of three layers of ESM-2 with eager attention, made with torch 2.16.
func dryRuns(t *testing.T, name string) job {
	return func(length, batch int) Recording {
		events := readEvents(t, fmt.Sprintf("testdata/%s/L%d_B%d.parquet", name, length, batch))
		run := allocator.Recording{SeqLen: length, Batch: batch, Events: events}
		return Recording{Recording: run, Ties: allocator.TiesBySegmentAge}
	}
}

// toy makes a job of a function that allocates, after 300 MiB of weights.
func toy(run func(alloc func(bytes int) (free func()), length, batch int)) job {
	return func(length, batch int) Recording {
		r := Recording{Recording: allocator.Recording{SeqLen: length, Batch: batch}}
		alloc := func(bytes int) func() {
			e := allocator.Event{Action: allocator.Alloc, Addr: uint64(len(r.Events) + 1), Size: int64(bytes)}
			r.Events = append(r.Events, e)
			return func() {
				for _, e.Action = range []allocator.Action{allocator.FreeRequested, allocator.FreeCompleted} {
					r.Events = append(r.Events, e)
				}
			}
		}
		alloc(300 << 20)
		run(alloc, length, batch)
		return r
	}
}

// layers keeps activations of so many bytes for each of 12 layers, and calls kernel in each.
func layers(alloc func(int) func(), bytes int, kernel func()) {
	var kept []func()
	for layer := range 12 {
		kept = append(kept, alloc(bytes*(1+layer%3)))
		kernel()
	}
	for _, free := range slices.Backward(kept) {
		free()
	}
}

// mustBuild builds a model, and returns it as it is read back from storage.
func mustBuild(t *testing.T, recordings []Recording) (Model, []byte) {
	t.Helper()
	built, err := Build(recordings, nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(built.Family)
	m := Model{Family: &allocator.Family{}}
	if err != nil || json.Unmarshal(text, m.Family) != nil {
		t.Fatalf("the model cannot be stored or read: %v", err)
	}
	return m, text
}

func predict(m Model, length, batch int) proto.Bytes {
	boundary, _ := m.Highest(Size{length, batch, 0}, allocator.SweepOptions{Settings: allocator.Settings{Ties: m.Family.TieRules()}})
	return boundary
}

// boundaryOf replays a recording. A toy's addresses are made up, so they are not checked.
func boundaryOf(t *testing.T, r Recording) proto.Bytes {
	t.Helper()
	settings := allocator.Settings{}.WithTies(r.Ties)
	program, err := allocator.Compile(r.Events)
	if err != nil {
		t.Fatal(err)
	}
	var events []allocator.Event
	program.Replay(settings, allocator.ReplayOptions{Observe: func(e allocator.Event) { events = append(events, e) }})
	result, err := allocator.Sweep(events, allocator.SweepOptions{Settings: settings, Recorded: settings})
	if err != nil || result.Boundary == 0 {
		t.Fatalf("the recording has no boundary: %v", err)
	}
	return proto.Bytes(result.Boundary)
}

func checkSafeAndTight(t *testing.T, m Model, length, batch int, want proto.Bytes) {
	t.Helper()
	if got := predict(m, length, batch); got+got/100 < want || got > want+want/20+128*proto.MiB {
		t.Errorf("%d x %d: predicted %s, the boundary is %s", length, batch, got, want)
	}
}

func checkRecordedSizes(t *testing.T, m Model, recordings []Recording) {
	t.Helper()
	for _, r := range recordings {
		if got, want := predict(m, r.SeqLen, r.Batch), boundaryOf(t, r); got != want {
			t.Errorf("recorded size %d x %d: predicted %s, the boundary is %s", r.SeqLen, r.Batch, got, want)
		}
	}
}

// The encoder has a temporary buffer of 62.5 MiB at 1,024 tokens, 125 at 2,048, and 128.9 from 2,058 on.
func TestBufferWithoutFormulaIsKept(t *testing.T) {
	encoder := dryRuns(t, "encoder")
	swept := encoder.grid([]int{256, 512, 1024}, 4, 16)
	m, _ := mustBuild(t, swept)
	checkRecordedSizes(t, m, swept)
	// The boundaries, in MiB, are those of dry runs at these sizes.
	for _, c := range [][3]int{{280, 4, 262}, {295, 5, 308}, {298, 12, 546}, {302, 8, 438}, {343, 6, 400}, {477, 12, 840}, {705, 12, 1202}} {
		checkSafeAndTight(t, m, c[0], c[1], proto.Bytes(c[2])*proto.MiB)
	}
	if gaps := m.Gaps(); len(gaps) == 0 || gaps[0].From.SeqLen*gaps[0].From.Batch != 1024 {
		t.Errorf("the model should be least sure between 1,024 and 2,048 tokens: %v", gaps)
	}

	all := append(swept, encoder(343, 6), encoder(280, 4))
	m, text := mustBuild(t, all)
	checkRecordedSizes(t, m, all)
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	if _, again := mustBuild(t, all); !bytes.Equal(text, again) {
		t.Error("another order of the recordings gives another model")
	}
	if !bytes.HasPrefix(text, []byte(`{"version":3,`)) {
		t.Errorf("older builds would read this model without its variants: %.20s", text)
	}
}

// At 777 x 6 a workspace is padded, and no longer fits the block of an activation. No swept size shows that.
func TestRoundSizesHidePadding(t *testing.T) {
	eager := dryRuns(t, "eager")
	m, _ := mustBuild(t, eager.grid([]int{128, 256, 512, 1024}, 2, 16))
	for _, r := range []Recording{eager(777, 6), eager(181, 3)} {
		checkSafeAndTight(t, m, r.SeqLen, r.Batch, boundaryOf(t, r))
	}
	if _, degree, err := m.Growth(Size{1024, 16, 0}); degree != 2 || err != nil {
		t.Errorf("attention scores have degree %d, %v", degree, err)
	}
}

// These are real recordings from an H200, where the addresses of segments decide between equal free blocks.
func TestRecordedBatchesOfRealJobs(t *testing.T) {
	for name, batches := range map[string][]int{"lstm": {8, 16, 24, 700}, "resnet18amp": {16, 24, 32, 1000}} {
		var all []Recording
		for _, batch := range batches {
			events := readEvents(t, fmt.Sprintf("../../memory/allocator/testdata/scaling/%s-%d.parquet", name, batch))
			all = append(all, Recording{Recording: allocator.Recording{SeqLen: NoLength, Batch: batch, Events: events}})
		}
		m, _ := mustBuild(t, all)
		checkRecordedSizes(t, m, all)
	}
}

func TestJobsThatChangeWithTheSize(t *testing.T) {
	for name, c := range map[string]struct {
		run job
		// degree is 0 for a job whose recordings are scaled as a whole. That can miss by one segment of 20 MiB, or waste a quarter.
		degree int
	}{
		"padded to a multiple of 64": {toy(func(alloc func(int) func(), length, batch int) {
			layers(alloc, (length+63)/64*64*batch*8192, func() {})
		}), 1},
		"cut into patches of 14": {toy(func(alloc func(int) func(), length, batch int) {
			layers(alloc, length/14*(length/14)*batch*2048, func() {})
		}), 2},
		"scores for each pair of inputs": {toy(func(alloc func(int) func(), length, batch int) {
			layers(alloc, length*batch*8192, func() { alloc(batch * batch * length * 1024)() })
		}), 1},
		"a workspace that stops growing": {toy(func(alloc func(int) func(), length, batch int) {
			layers(alloc, length*batch*8192, func() { alloc(min(length*batch, 3000) * 30_000)() })
		}), 1},
		"another kernel for short inputs": {toy(func(alloc func(int) func(), length, batch int) {
			layers(alloc, length*batch*8192, func() {
				if length < 300 {
					alloc(length * length * batch * 64)()
				}
			})
		}), 1},
		"a copy unless the batch is 1": {toy(func(alloc func(int) func(), length, batch int) {
			if batch > 1 {
				defer alloc(length * batch * 100_000)()
			}
			layers(alloc, length*length*batch*16, func() {})
		}), 2},
		"a tensor for each position": {toy(func(alloc func(int) func(), length, batch int) {
			for range length {
				alloc(batch * 200_000)
			}
		}), 0},
		"decoding with a growing cache": {toy(func(alloc func(int) func(), length, batch int) {
			cache := slices.Repeat([]func(){func() {}}, 8)
			for step := range length / 32 {
				for layer, free := range cache {
					cache[layer] = alloc((20 + 32*step) * batch * 1024)
					free()
				}
			}
		}), 0},
	} {
		t.Run(name, func(t *testing.T) {
			random := rand.New(rand.NewPCG(3, 4))
			draw := func() Recording { return c.run(128+random.IntN(897), 1+random.IntN(16)) }
			all := c.run.grid([]int{128, 256, 512, 1024}, 1, 16)
			for range 8 {
				all = append(all, draw())
			}
			m, _ := mustBuild(t, all)
			checkRecordedSizes(t, m, all[5:11])
			for range 12 {
				r := draw()
				got, want := predict(m, r.SeqLen, r.Batch), boundaryOf(t, r)
				switch {
				case c.degree == 0:
					if got+20*proto.MiB < want || got > want+want/4 {
						t.Errorf("%d x %d: predicted %s, the boundary is %s", r.SeqLen, r.Batch, got, want)
					}
				case name == "another kernel for short inputs" && r.SeqLen >= 300 && r.SeqLen < 512:
					if got < want { // the model cannot know where the kernel changes, and assumes the costly one
						t.Errorf("%d x %d: predicted %s, the boundary is %s", r.SeqLen, r.Batch, got, want)
					}
				default:
					checkSafeAndTight(t, m, r.SeqLen, r.Batch, want)
				}
			}
			if got, want := predict(m, 2000, 16), boundaryOf(t, c.run(2000, 16)); got != 0 && got+got/100 < want {
				t.Errorf("above the recordings: predicted %s, the boundary is %s", got, want)
			}
			if fixed, degree, err := m.Growth(Size{1024, 16, 0}); fixed != 300*proto.MiB || degree != c.degree || err != nil {
				t.Errorf("fixed %s, degree %d, %v", fixed, degree, err)
			}
		})
	}
}

func TestBatchesBetweenTwoExactPieces(t *testing.T) {
	run := toy(func(alloc func(int) func(), length, batch int) {
		if batch > 1 {
			defer alloc(length * batch * 100_000)()
		}
		layers(alloc, length*batch*8192, func() {})
	})
	m, _ := mustBuild(t, run.grid([]int{128, 256, 384, 512, 1024}, 1, 8))
	if !slices.ContainsFunc(m.Family.Domains(), func(d allocator.Domain) bool { return d.BatchFrom <= 2 && d.BatchTo >= 7 }) {
		t.Errorf("batches 2 to 7 are not listed: %v", m.Family.Domains())
	}
	if got, want := predict(m, 700, 3), boundaryOf(t, run(700, 3)); got != want {
		t.Errorf("predicted %s, the boundary is %s", got, want)
	}
}

func TestTrustsOnlyAModelThatPredictsWhatWasSeen(t *testing.T) {
	m, _ := mustBuild(t, dryRuns(t, "encoder").grid([]int{256, 512, 1024}, 4, 16))
	seen := func(length, batch int, mib, stepMiB proto.Bytes) Seen {
		least := (mib - stepMiB + 2) * proto.MiB
		return Seen{SeqLen: length, Batch: batch, Boundary: least, AtLeast: stepMiB > 2}
	}
	for _, c := range []struct {
		seen    []Seen
		trusted bool
	}{
		{[]Seen{seen(343, 6, 400, 2), seen(705, 1000, 1024, 2)}, true},
		{[]Seen{seen(343, 6, 400, 2), seen(477, 12, 860, 2)}, false},
		{[]Seen{seen(477, 12, 800, 2)}, false},
		{[]Seen{seen(705, 1000, 1024, 2)}, false},
		{[]Seen{seen(343, 6, 512, 256)}, true},
		{[]Seen{seen(343, 6, 768, 256)}, false},
	} {
		if got := (Replayer{}).Trusts(m, proto.Cell{Torch: "2.15.0"}, c.seen); got != c.trusted {
			t.Errorf("%v: trusted is %v", c.seen, got)
		}
	}
}

func TestGrowthOfESMFold(t *testing.T) {
	w, err := workloads.Open(workloads.ESMFold, nil)
	if err != nil {
		t.Fatal(err)
	}
	for chunk, want := range map[int]int{0: 3, 64: 2} {
		fixed, degree, err := BuiltIn(w).Growth(Size{256, 1, chunk})
		if fixed < w.Weights() || fixed > w.Weights()+64*proto.MiB || degree != want || err != nil {
			t.Errorf("chunk %d: fixed %s with weights of %s, degree %d, %v", chunk, fixed, w.Weights(), degree, err)
		}
	}
}

// Each job computes all scores at once up to length 700, and in tiles above. Only one recording is near that limit.
func TestARecordingOfAnotherPathRaisesItsNeighbours(t *testing.T) {
	for name, turns := range map[string]func(length int) int{"one tile": func(int) int { return 1 }, "a loop": func(length int) int { return length / 100 }} {
		run := toy(func(alloc func(int) func(), length, batch int) {
			rows := length
			if length > 700 {
				rows = 128
			}
			for range turns(length) {
				alloc(batch << 20)
			}
			alloc(batch * length * rows * 2048)()
		})
		m, _ := mustBuild(t, run.grid([]int{128, 384, 601, 896, 1280}, 1))
		for length := 128; length <= 1280; length += 11 {
			if got, want := predict(m, length, 1), boundaryOf(t, run(length, 1)); got+want/100+24*proto.MiB < want {
				t.Errorf("%s: length %d is predicted at %s, and needs %s", name, length, got, want)
			}
		}
	}
}

func TestOneRecordingOfAnotherBatchAsksForASecond(t *testing.T) {
	j := toy(func(alloc func(int) func(), length, batch int) {
		alloc(4096 * length * batch)
		alloc(512 * length * length * batch)
	})
	recordings := append(j.grid([]int{100, 102, 104, 106, 108}, 2), j.grid([]int{100}, 3)...)
	_, needMore, err := BuildExact(recordings, nil)
	if !needMore || !errors.Is(err, allocator.ErrTooFewTraces) {
		t.Errorf("with one recording at batch 3: %v, more may help: %t", err, needMore)
	}
	_, _, err = BuildExact(append(recordings, j.grid([]int{108}, 3)...), nil)
	if err != nil {
		t.Errorf("with two: %v", err)
	}
}

// As in ESMFold, a cubic tensor is made before the loop over chunks.
func TestAJobInChunksMayHaveACubicTensorAtLargerBatches(t *testing.T) {
	const chunk = 64
	j := toy(func(alloc func(int) func(), length, batch int) {
		alloc(16 * batch * length * length * length)
		for done := 0; done < length*batch; done += chunk {
			alloc(chunk * length * length)()
		}
		alloc(4096 * length * batch)
	})
	recordings := j.grid([]int{128, 192, 256, 320}, 2)
	for i := range recordings {
		recordings[i].Chunk = chunk
	}
	m, _, err := BuildExact(recordings, nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := m.Highest(Size{288, 2, chunk}, allocator.SweepOptions{})
	if want := boundaryOf(t, j(288, 2)); got != want || err != nil {
		t.Errorf("length 288 is predicted at %s, and needs %s: %v", got, want, err)
	}
}
