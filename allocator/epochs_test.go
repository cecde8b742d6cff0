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

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/test/epochstest"
)

type script = epochstest.Script

var classifier = script{Epochs: 1, Train: epochstest.Examples(150, 1), Validate: epochstest.Examples(70, 2)}

// recordSweep records a matrix of round sizes, and the sizes of a few check runs.
func recordSweep(s script) (recordings []allocator.Recording) {
	sizes := [][2]int{{179, 23}, {145, 10}, {222, 26}, {373, 11}, {467, 17}, {301, 13}}
	for _, length := range []int{128, 256, 512} {
		sizes = append(sizes, [2]int{length, 8}, [2]int{length, 16}, [2]int{length, 32})
	}
	for _, at := range sizes {
		events := s.Events(at[0], at[1])
		recordings = append(recordings, allocator.Recording{SeqLen: at[0], Batch: at[1], Events: events})
	}
	return recordings
}

// buildAndStore returns a script's model as it is stored, and as it is read again.
func buildAndStore(t *testing.T, s script) ([]byte, *allocator.Family) {
	t.Helper()
	built, err := new(allocator.Family).WithRecordings(recordSweep(s), nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(built)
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
	} {
		_, family := buildAndStore(t, s)
		random := rand.New(rand.NewPCG(1, 2))
		exact := 0
		for range 30 {
			length := 128 + random.IntN(385)
			batch := 8 + random.IntN(25)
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
	if got := family.LargestGuess(320, 20) >> 20; got < 70 || got > 100 {
		t.Errorf("the largest guess is %d MiB, for a tensor of 80 MiB", got)
	}
	if _, exact := buildAndStore(t, classifier); exact.LargestGuess(320, 20) != 0 {
		t.Error("a job whose tensors follow formulas has a guess")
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
