package allocator_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/test/epochstest"
)

type script = epochstest.Script

var classifier = script{Epochs: 1, Train: epochstest.Examples(150, 1), Validate: epochstest.Examples(70, 2)}

func matrixSizes() (sizes [][2]int) {
	for _, length := range []int{128, 256, 512} {
		sizes = append(sizes, [2]int{length, 8}, [2]int{length, 16}, [2]int{length, 32})
	}
	return sizes
}

func record(s script, sizes [][2]int) (recordings []allocator.Recording) {
	for _, at := range sizes {
		events := s.Events(at[0], at[1])
		recordings = append(recordings, allocator.Recording{SeqLen: at[0], Batch: at[1], Events: events})
	}
	return recordings
}

// recordSweep records a matrix of round sizes, and the sizes of a few check runs.
func recordSweep(s script) []allocator.Recording {
	checks := [][2]int{{179, 23}, {145, 10}, {222, 26}, {373, 11}, {467, 17}, {301, 13}}
	return record(s, append(checks, matrixSizes()...))
}

func build(t *testing.T, recordings []allocator.Recording) *allocator.Family {
	t.Helper()
	family, err := new(allocator.Family).WithRecordings(recordings, nil)
	if err != nil {
		t.Fatal(err)
	}
	return family
}

// buildAndStore returns a script's model as it is stored, and as it is read again.
func buildAndStore(t *testing.T, s script) ([]byte, *allocator.Family) {
	t.Helper()
	text, err := json.Marshal(build(t, recordSweep(s)))
	if err != nil {
		t.Fatal(err)
	}
	family := new(allocator.Family)
	if err := json.Unmarshal(text, family); err != nil {
		t.Fatal(err)
	}
	return text, family
}

func listAllocated(events []allocator.Event) (sizes []int64) {
	for _, e := range events {
		if e.Action == allocator.Alloc {
			sizes = append(sizes, e.Size)
		}
	}
	return sizes
}

// replayBoth returns the peaks of a size's likeliest program, and those of the script.
func replayBoth(t *testing.T, f *allocator.Family, s script, length, batch int) (predicted, actual [2]int64) {
	t.Helper()
	program, err := f.At(length, batch, 0)
	if err != nil {
		t.Fatal(err)
	}
	got := program.Replay(allocator.Settings{}, allocator.ReplayOptions{})
	want, err := allocator.Replay(s.Events(length, batch), allocator.Settings{}, allocator.Limit{})
	if err != nil {
		t.Fatal(err)
	}
	return [2]int64{got.PeakAllocated, got.PeakReserved}, [2]int64{want.PeakAllocated, want.PeakReserved}
}

func TestEpochsArePredictedAtOtherSizes(t *testing.T) {
	examples := epochstest.Examples
	stream := epochstest.Stream
	for name, s := range map[string]script{
		"a DataLoader":          classifier,
		"a stream of tokens":    {Epochs: 1, Train: stream(50_000, 0), Validate: stream(12_000, 10)},
		"sequences of a stream": {Epochs: 1, Train: epochstest.Sequences(60_000), Validate: examples(75, 1)},
		"three epochs":          {Epochs: 3, Train: examples(100, 1), Validate: examples(75, 1)},
		"drop_last":             {Epochs: 2, Train: epochstest.FullBatches(170), Validate: examples(75, 1)},
		"accumulation":          {Epochs: 1, Train: examples(290, 1), Validate: examples(75, 1), Accumulate: 4},
		"losses that are kept":  {Epochs: 1, Train: examples(150, 1), Validate: examples(75, 1), KeepLosses: true},
		"a metric now and then": {Epochs: 2, Train: examples(150, 1), Validate: examples(75, 1), MeasureEvery: 7},
		"a moving average": {
			Epochs: 2, Train: examples(85, 1), Validate: examples(50, 2), Accumulate: 2, MovingAverage: true,
		},
		"predictions that are joined": {
			Epochs: 2, Train: examples(103, 1), Validate: examples(300, 1), KeepPredictions: true, ForgetsBatch: true,
		},
		"layers that begin like the step": {
			Epochs: 2, Train: examples(100, 1), Validate: examples(45, 1), PooledLayers: 8,
		},
		"a last batch of one": {Epochs: 2, Train: examples(145, 1), Validate: examples(75, 1), SkipsCopies: true},
		"gradients that outlast an epoch": {
			Epochs: 3, Train: examples(131, 1), Validate: examples(75, 1),
			Accumulate: 3, KeepGradients: true, ForgetsBatch: true, Momentum: true,
		},
	} {
		_, family := buildAndStore(t, s)
		random := rand.New(rand.NewPCG(1, 2))
		exact := 0
		for range 30 {
			length := 128 + random.IntN(385)
			batch := 8 + random.IntN(25)
			if family.GuessesAt(length, batch).Round { // such a size gets an allowance
				continue
			}
			predicted, actual := replayBoth(t, family, s, length, batch)
			if predicted[0] < actual[0] || (family.KnowsSteps(length, batch) && predicted != actual) {
				t.Fatalf("%s: peaks of %v at length %d, batch %d, want %v", name, predicted, length, batch, actual)
			}
			trace, _ := family.Trace(length, batch, 0)
			if slices.Equal(listAllocated(trace), listAllocated(s.Events(length, batch))) {
				exact++
			}
		}
		if exact < 20 { // the others end in a way, or have a buffer of a size, that no recording shows
			t.Errorf("%s: only %d of 30 sizes get every allocation right", name, exact)
		}
	}
}

func TestALongEpochIsShortened(t *testing.T) {
	s := script{Epochs: 1, Train: epochstest.Examples(4001, 1), Validate: classifier.Validate, Accumulate: 3}
	_, family := buildAndStore(t, s)
	trace, err := family.Trace(333, 9, 0)
	if n := len(listAllocated(trace)); err != nil || 3*n > len(listAllocated(s.Events(333, 9))) {
		t.Errorf("%d allocations: %v", n, err)
	}
	if predicted, actual := replayBoth(t, family, s, 333, 9); predicted != actual {
		t.Errorf("peaks of %v, want %v", predicted, actual)
	}
}

// Whether gradients are left for the validation depends on the place of the last step in its round.
func TestAShortenedEpochEndsAtTheSamePlaceInItsRound(t *testing.T) {
	s := script{Epochs: 1, Train: epochstest.Examples(4001, 1), Validate: epochstest.Examples(300, 8)}
	s.Accumulate = 7
	s.KeepGradients = true
	_, family := buildAndStore(t, s)
	for batch := 8; batch <= 32; batch++ {
		if predicted, actual := replayBoth(t, family, s, 333, batch); predicted[0] < actual[0] {
			t.Errorf("batch %d: peaks of %v, want %v", batch, predicted, actual)
		}
	}
}

func TestASizeThatFollowsNoFormulaCountsAsAGuess(t *testing.T) {
	s := classifier
	s.Scratch = func(tokens int) int { return int(math.Sqrt(float64(tokens))) << 20 }
	_, family := buildAndStore(t, s)
	if got := family.GuessesAt(320, 20).LargestTensor >> 20; got < 70 || got > 100 {
		t.Errorf("the largest guess is %d MiB, for a tensor of 80 MiB", got)
	}
	if _, exact := buildAndStore(t, classifier); exact.GuessesAt(320, 20).LargestTensor != 0 {
		t.Error("a job whose tensors follow formulas has a guess")
	}
}

// All recorded batch sizes give an odd number of steps, so that none ends with a whole round.
func TestAnUnseenEndOfAnEpochIsNamed(t *testing.T) {
	s := script{Epochs: 2, Train: epochstest.Examples(85, 1), Validate: classifier.Validate, Accumulate: 2}
	recordings := record(s, [][2]int{{128, 8}, {256, 8}, {512, 8}, {128, 20}, {256, 20}, {512, 20}, {301, 13}})
	family := build(t, recordings)
	even := family.GuessesAt(300, 11)
	odd := family.GuessesAt(300, 10)
	if !even.Round || odd.Ending {
		t.Errorf("guesses for 8 steps: %+v, and for 9 steps: %+v", even, odd)
	}
	sizes := family.SizesWithUnseenEndings()
	if len(sizes) != 1 {
		t.Fatalf("the sizes %v are proposed for one kind of ending", sizes)
	}

	family = build(t, append(recordings, record(s, sizes)...))
	if left := family.SizesWithUnseenEndings(); len(left) > 0 || family.GuessesAt(300, 11).Ending {
		t.Errorf("after recording %v, endings are still unseen: %v", sizes, left)
	}
}

// The matrix has only round sizes, and all but one of its steps lie above the limit of the reduction's buffer.
func TestBuffersOfKernelsAreExactFromFewSamples(t *testing.T) {
	for name, buffer := range map[string]func(tokens int) int{
		"a sum over the tokens":        func(tokens int) int { return 3_072_000 * min((tokens+63)/64, 30) },
		"an embedding of 6,000 words":  func(tokens int) int { return 4096 * (tokens/10 + min(tokens, 6000)) },
		"an embedding of 500 words":    func(tokens int) int { return 4096 * (tokens/10 + min(tokens, 500)) },
		"an embedding of 50,000 words": func(tokens int) int { return 4096 * (tokens/10 + tokens) },
	} {
		s := script{Epochs: 1, Train: epochstest.FullBatches(170), Validate: classifier.Validate, Scratch: buffer}
		family := build(t, record(s, matrixSizes()))
		for _, at := range [][2]int{{137, 9}, {171, 10}, {333, 17}, {511, 31}} {
			trace, err := family.Trace(at[0], at[1], 0)
			want := int64(buffer(at[0] * at[1]))
			if err != nil || !slices.Contains(listAllocated(trace), want) {
				t.Errorf("%s: no buffer of %d bytes at %v: %v", name, want, at, err)
			}
		}
	}
}

func TestEpochsSeparateFixedMemoryFromActivations(t *testing.T) {
	_, family := buildAndStore(t, classifier)
	// Three weights, twice that of optimizer state, the first gradient and the loss.
	if fixed, degree, err := family.Growth(512, 32, 0); fixed != 10*4<<20+4 || degree != 1 || err != nil {
		t.Errorf("%d bytes are fixed, and the degree is %d: %v", fixed, degree, err)
	}
	if _, err := family.At(513, 32, 0); !errors.Is(err, allocator.ErrOutOfDomain) {
		t.Errorf("beyond the recordings: %v", err)
	}
}

func TestStepsThatFollowNoRuleAreNotModelledAsEpochs(t *testing.T) {
	s := classifier
	s.Train = func(length, batch int) []epochstest.Step {
		return epochstest.Examples(150+length*batch%37, 1)(length, batch)
	}
	if _, family := buildAndStore(t, s); family.KnowsSteps(300, 20) {
		t.Error("the steps are taken for known")
	}
}

func TestStoredEpochs(t *testing.T) {
	text, family := buildAndStore(t, classifier)
	if again, err := json.Marshal(family); err != nil || !reflect.DeepEqual(again, text) {
		t.Errorf("the model was stored differently the second time: %v", err)
	}
	for intact, damaged := range map[string]string{
		`"over":1`:       `"over":0`,
		`"total":[150,`:  `"total":[151,`,
		`"piece":1`:      `"piece":999`,
		`"recorded":[[5`: `"recorded":[[-5`,
		`"rules":[`:      `"period":{"every":2,"at":2},"rules":[`,
		`"rank":0`:       `"rank":99`,
		`"passes":[`:     `"passes":[{},`,
	} {
		broken := new(allocator.Family)
		err := json.Unmarshal(bytes.ReplaceAll(text, []byte(intact), []byte(damaged)), broken)
		if err == nil {
			_, err = broken.At(300, 20, 0)
		}
		if err == nil {
			t.Errorf("a model with %s was used", damaged)
		}
	}
}
