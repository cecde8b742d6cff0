package memorymodel

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

// oneTensor is a job with a single tensor of so many MiB.
func oneTensor(mebibytes func(length int) int) job {
	return toy(func(alloc func(int) func(), length, batch int) { alloc(batch * mebibytes(length) << 20) })
}

// inChunks keeps 8 MiB for each chunk of 64 positions that it has begun, and 1 MiB for each position.
var inChunks = toy(func(alloc func(int) func(), length, batch int) {
	alloc(batch * length << 20)
	for done := 0; done < length; done += 64 {
		for range 8 {
			alloc(batch * 8 << 20)
		}
	}
})

// switchesToChunks has all attention scores at once up to length 300, and loops over its positions above that.
var switchesToChunks = toy(func(alloc func(int) func(), length, batch int) {
	alloc(batch * length << 20)
	if length <= 300 {
		alloc(batch * length * length << 15)()
		return
	}
	for done := 0; done < length; done += 32 {
		alloc(batch * length << 18)()
	}
})

// buildWithJumps returns the model as it is read back from storage.
func buildWithJumps(t *testing.T, recordings []Recording) (Model, []byte) {
	t.Helper()
	built, err := BuildWithJumps(recordings, nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(built.Family)
	m := Model{Family: &allocator.Family{}}
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, m.Family); err != nil {
		t.Fatal(err)
	}
	return m, text
}

// listLastLengths returns the longest recorded length of each side.
func listLastLengths(m jumps.Map) []int {
	return lists.Map(m.Sides, func(side []jumps.Size) int { return side[len(side)-1].SeqLen })
}

func TestSidesAndPaddingsAreFound(t *testing.T) {
	padTo := func(p jumps.Padding) job { return oneTensor(func(length int) int { return 8 * p.Apply(length) }) }
	byBuckets := oneTensor(func(length int) int {
		buckets := []int{128, 192, 256, 384, 512}
		i, _ := slices.BinarySearch(buckets, length)
		return 8 * buckets[i]
	})
	by64 := jumps.Padding{Multiple: 64}
	afterToken := jumps.Padding{Multiple: 64, Offset: 1}
	lengths := []int{100, 126, 170, 200, 256, 280, 312, 355, 400}
	for name, c := range map[string]struct {
		job
		lasts   []int
		padding jumps.Padding
		isExact bool
	}{
		"few powers of two": {job: padTo(jumps.Padding{PowerOfTwo: true}), lasts: []int{126, 256, 400}},
		"buckets":           {job: byBuckets, lasts: []int{126, 170, 256, 355, 400}},
		"a late rise": {
			job:   oneTensor(func(length int) int { return 8*length + length/390*500 }),
			lasts: []int{355, 400},
		},
		"a fall":          {job: switchesToChunks, lasts: []int{280, 400}},
		"multiples":       {padTo(by64), []int{400}, by64, true},
		"a class token":   {padTo(afterToken), []int{400}, afterToken, true},
		"partly padded":   {oneTensor(func(n int) int { return 3*n + 8*by64.Apply(n) }), []int{400}, by64, true},
		"a loop in steps": {job: inChunks, lasts: []int{400}, padding: by64},
	} {
		t.Run(name, func(t *testing.T) {
			recordings := c.grid(lengths, 1)
			m, _ := buildWithJumps(t, recordings)
			found := m.Family.Jumps()
			if !slices.Equal(listLastLengths(found), c.lasts) || found.Padding != c.padding {
				t.Fatalf("found %+v", found)
			}
			checkRecordedSizes(t, m, recordings)
			for length := 100; length <= 400; length++ {
				got := predict(m, length, 1)
				want := boundaryOf(t, c.job(length, 1))
				if got+got/100 < want || (c.isExact && got != want) {
					t.Fatalf("length %d needs %s, and gets %s", length, want, got)
				}
			}
		})
	}
}

func TestTheEndsOfTwoStepsHideNoJump(t *testing.T) {
	padded := oneTensor(func(length int) int { return 24 * jumps.Padding{Multiple: 16}.Apply(length) })
	for _, lengths := range [][]int{{56, 62, 63, 64, 80}, {40, 47, 48, 49, 50, 51, 61, 62, 63, 64, 80}} {
		m, _ := buildWithJumps(t, padded.grid(lengths, 1))
		want := boundaryOf(t, padded(65, 1))
		if got := predict(m, 65, 1); got < want {
			t.Errorf("length 65 needs %s, and gets %s with the jumps %+v", want, got, m.Family.Jumps())
		}
	}
}

// At the ends of steps, a padded tensor looks like any other.
func TestASideThatRanOnlyAtTheEndsOfStepsIsPaddedToo(t *testing.T) {
	by16 := jumps.Padding{Multiple: 16}
	padsAndSwitches := toy(func(alloc func(int) func(), length, batch int) {
		tokens := batch * by16.Apply(length)
		if batch <= 4 {
			alloc(tokens << 20)
		}
		layers(alloc, tokens<<17, func() { alloc(tokens << 20)() })
	})
	small := padsAndSwitches.grid([]int{32, 48, 49, 64, 65, 96, 127, 128}, 1, 2, 4)
	large := padsAndSwitches.grid([]int{32, 64, 96, 128}, 5, 8)
	m, _ := buildWithJumps(t, slices.Concat(small, large))
	if found := m.Family.Jumps(); found.Count() != 1 || found.Padding != by16 {
		t.Fatalf("found %+v", found)
	}
	for length := 32; length <= 128; length++ {
		want := boundaryOf(t, padsAndSwitches(length, 7))
		if got := predict(m, length, 7); got != want {
			t.Fatalf("length %d needs %s, and gets %s", length, want, got)
		}
	}
}

// The tensor of the short inputs and that of the long ones look like a single one that levels off.
func TestATensorThatIsGoneInTheMiddleShowsTwoJumps(t *testing.T) {
	switchesTwice := toy(func(alloc func(int) func(), length, _ int) {
		alloc(500 << 20)
		alloc(length << 20)
		if length <= 333 {
			alloc(length * length << 12)
		}
		if length > 600 {
			alloc(300 << 20)
		}
		alloc(length << 19)
	})
	m, _ := buildWithJumps(t, switchesTwice.grid([]int{128, 169, 227, 400, 624, 800}, 1))
	want := boundaryOf(t, switchesTwice(333, 1))
	if got := predict(m, 333, 1); got < want {
		t.Errorf("length 333 needs %s, and gets %s with the jumps %+v", want, got, m.Family.Jumps())
	}
}

func TestAGapGetsTheLargerSideExtendedAcrossIt(t *testing.T) {
	m, _ := buildWithJumps(t, switchesToChunks.grid([]int{100, 150, 200, 350, 380, 400}, 1))
	for _, length := range []int{201, 260, 300} {
		want := boundaryOf(t, switchesToChunks(length, 1))
		if got := predict(m, length, 1); got != want {
			t.Errorf("length %d needs %s, and gets %s", length, want, got)
		}
	}
	if got := predict(m, 349, 1); got < 4000*proto.MiB {
		t.Errorf("length 349 may still have all scores at once, and gets %s", got)
	}
}

func TestASingleRecordingOfASideIsScaledUp(t *testing.T) {
	m, _ := buildWithJumps(t, switchesToChunks.grid([]int{200, 350, 380, 400}, 1))
	got := predict(m, 300, 1)
	if want := boundaryOf(t, switchesToChunks(300, 1)); got < want || !m.Family.GuessesAt(300, 1).Scaled {
		t.Errorf("length 300 needs %s, and gets %s with the guesses %+v", want, got, m.Family.GuessesAt(300, 1))
	}
}

func TestJobsWithoutJumpsKeepTheirModels(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	noisy := oneTensor(func(length int) int { return length + random.IntN(200) })
	twoPhases := toy(func(alloc func(int) func(), length, batch int) {
		alloc(1500 << 20)()
		alloc(batch * length * length << 14)()
	})
	levelsOff := oneTensor(func(length int) int { return 500 + 8*min(length, 256) + length })
	many := []int{100, 117, 131, 160, 185, 200, 233, 256, 280, 312, 337, 360, 381, 400}
	for name, recordings := range map[string][]Recording{
		"a peak that moves to another phase": twoPhases.grid(many, 1),
		"a bend that the search has reached": levelsOff.grid(append(many, 250, 253, 255), 1),
		"noise":                              noisy.grid(many, 1),
		"a buffer with a limit":              dryRuns(t, "encoder").grid([]int{256, 512, 1024}, 4, 16),
		"a workspace at some peaks":          dryRuns(t, "esm2").grid([]int{128, 256, 512, 1024}, 1, 4, 8),
	} {
		_, with := buildWithJumps(t, recordings)
		with = regexp.MustCompile(`,"foresight":{.*?}`).ReplaceAll(with, nil)
		if _, without := mustBuild(t, recordings); string(with) != string(without) {
			t.Errorf("a job with %s gets jumps", name)
		}
	}
}

func TestAStoredModelWithJumpsIsChecked(t *testing.T) {
	_, text := buildWithJumps(t, switchesToChunks.grid([]int{100, 150, 200, 350, 380, 400}, 1))
	if !strings.HasPrefix(string(text), `{"version":5,`) {
		t.Errorf("release 0.11.0 would read it, and overlook the jumps: %.40s", text)
	}
	for _, edit := range [][2]string{
		{`"sides":[[`, `"sides":[[{"seq_len":1,"batch":1}],[`},
		{`{"seq_len":150,"batch":1}`, `{"seq_len":390,"batch":1}`},
		{`"models":[`, `"padding":{"multiple":-1},"models":[`},
	} {
		damaged := strings.Replace(string(text), edit[0], edit[1], 1)
		if err := json.Unmarshal([]byte(damaged), &allocator.Family{}); err == nil {
			t.Errorf("a model with %s is accepted", edit[1])
		}
	}
}
