package quota_test

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/advicetest"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// carried answers from what was measured on an H200.
func carried(t *testing.T) (quota.Adviser, *allocator.Family) {
	t.Helper()
	text, err := os.ReadFile("../../agent/sim/programs/esmfold.json")
	if err != nil {
		t.Fatal(err)
	}
	view, err := advicetest.OpenBuiltIn(text)
	family := &allocator.Family{}
	if err != nil || family.UnmarshalJSON(text) != nil {
		t.Fatal("the carried numbers cannot be read:", err)
	}
	return quota.Adviser{View: view, Index: &quota.Index{}, Library: quota.Library{Family: func(proto.Digest) (*allocator.Family, error) { return family, nil }}}, family
}

func anyOrigin(q *answer.Question) {
	q.Origin = ""
	q.Driver = ""
}

// failingNights replays jobs of 100 inputs that no answer has seen, under other
// addresses too, and counts those that run out of memory under a cap.
func failingNights(
	t *testing.T, family *allocator.Family, r answer.Recommendation, limit proto.Bytes, nights int,
) (failed int) {
	t.Helper()
	random, series := rand.New(rand.NewPCG(7, 7)), family.Series(r.Batch, r.ChunkSize)
	settings, _ := allocator.SettingsFromEnv(r.Env)
	for night := range nights {
		lengths := []int{r.Stream.Longest}
		for len(lengths) < 100 {
			n := r.Stream.Shortest + random.IntN(r.Stream.Lengths)
			if _, err := family.Domain(n, r.Batch, r.ChunkSize); err == nil {
				lengths = slices.Insert(lengths, random.IntN(len(lengths)+1), n)
			}
		}
		if r.Stream.Order == answer.LongestFirst {
			slices.SortFunc(lengths, func(a, b int) int { return b - a })
		} else if night%5 == 4 {
			slices.Sort(lengths)
		}
		got, err := series.Replay(lengths, allocator.SeriesOptions{Settings: settings, Limit: int64(limit), KeepLast: night%3 < 2, Layout: allocator.Layout(night % 4)})
		if err != nil {
			t.Fatal(err)
		}
		if got.OOM {
			failed++
		}
	}
	return failed
}

// TestOneInputsQuotaHoldsNoStream is why an answer says that it is for one input: in
// replay, a protein of 200 residues before one of 512 runs it out of memory.
func TestOneInputsQuotaHoldsNoStream(t *testing.T) {
	a, family := carried(t)
	one, err := a.Recommend(question(512, 1, anyOrigin))
	if err != nil {
		t.Fatal(err)
	}
	both, err := a.Answer(answer.Job{Question: question(0, 1, anyOrigin), Lengths: answer.Lengths{200, 512}})
	if err != nil {
		t.Fatal(err)
	}
	for limit, fails := range map[proto.Bytes]bool{one.Quota: true, both.Quota: false} {
		if got, err := family.Series(1, 0).Replay([]int{200, 512}, allocator.SeriesOptions{Limit: int64(limit)}); err != nil || got.OOM != fails {
			t.Errorf("at %s: out of memory is %v, %v", limit, got.OOM, err)
		}
	}
}

func TestParseLengths(t *testing.T) {
	for text, want := range map[string]string{"60..384": "60..384", "9, 3,4 ,3..5": "3..5,9", "7..7": "7", "": "", "1,,2": "", "9..3": "", "0..4": "", "60-384": "",
		"1..7000": "", "1..9223372036854775807": "", "1..2..3": ""} {
		if got, err := answer.ParseLengths(text); got.String() != want || (err != nil) != (want == "") {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
}

func TestAFleetWithoutAModelOfItsOwnReplaysTheBuiltInOne(t *testing.T) {
	a, _ := carried(t)
	a.View.Programs = nil
	q := question(200, 1, anyOrigin, chunk64)
	alone := mustRecommend(t, a, q)
	both, err := a.Answer(answer.Job{Question: q, Lengths: answer.Lengths{128, 200}})
	if err != nil {
		t.Fatal(err)
	}
	if alone.Basis != answer.BasisProgram || both.Evidence[0].Program != alone.Evidence[0].Program {
		t.Errorf("one length rests on %+v, and two on %+v", alone.Evidence, both.Evidence)
	}
}
