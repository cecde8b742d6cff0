package answer

import (
	"reflect"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

func TestQuestionsAreValidUpToTheirLimits(t *testing.T) {
	conf := func(text, torch string) func(*Question) {
		return func(q *Question) { q.Env, q.Torch = map[string]string{allocator.EnvConf: text}, torch }
	}
	for valid, edits := range map[bool][]func(*Question){
		true: {func(q *Question) { q.SeqLen, q.Batch, q.Risk = MaxSeqLen, MaxBatch, 0.5 }, func(q *Question) { q.Margin, q.Risk = new(1024*proto.GiB), 0.0001 },
			func(q *Question) { q.Margin = new(proto.Bytes) }, conf("expandable_segments:True", "2.1"), conf("backend:cudaMallocAsync", "")},
		false: {func(q *Question) { q.SeqLen = MaxSeqLen + 1 }, func(q *Question) { q.Batch = 0 }, func(q *Question) { q.Risk = 0.51 }, func(q *Question) { q.Origin = "guessed" },
			func(q *Question) { q.Margin = new(proto.Bytes(-1)) }, conf("expandable_segments:True", "2.0"), conf("max_split_size_mb:x", "")},
	} {
		for i, edit := range edits {
			q := Question{SeqLen: 1, Batch: 1, Kind: proto.QuotaAllocator}
			if edit(&q); (q.Validate() == nil) != valid {
				t.Errorf("case %d of those whose validity is %v: %v", i, valid, q.Validate())
			}
		}
	}
}

func TestLengthsAreReadAndWrittenBack(t *testing.T) {
	for text, want := range map[string]string{"7": "7", "9, 3..5,6,4,11..12": "3..6,9,11..12", "1..6000": "1..6000",
		"4194304": "4194304", "5x2,3,5x1": "3x1,5x3",
		"1..6001": "", "0": "", "4194305": "", "5..4": "", "a": "", "5x0": "", "5xa": ""} {
		lengths, counts, err := ParseCounts(text)
		if got := lengths.WithCounts(counts); got != want || (err != nil) != (want == "") {
			t.Errorf("%q is written as %.40q, want %q: %v", text, got, want, err)
		}
	}
	if got, want := MergeRanges([][2]int{{7, 9}, {1, 3}, {4, 5}, {8, 8}}), [][2]int{{1, 5}, {7, 9}}; !reflect.DeepEqual(got, want) {
		t.Errorf("merged into %v, want %v", got, want)
	}
}

func TestDescriptionsSayWhatTheAnswerAssumes(t *testing.T) {
	needs := Needs{Reserve: 900 * proto.MiB}
	with := func(edit func(*Recommendation)) (r Recommendation) {
		r.Needs, r.Driver = needs, "580"
		edit(&r)
		return r
	}
	loop := func(lengths int, style LoopStyle) *Stream {
		return &Stream{Shortest: 5, Longest: 9, Lengths: lengths, Order: AnyOrder, LoopStyle: style}
	}
	const last = "only the last result stays on the GPU"
	for i, c := range [][2]string{
		{Alternative{Change: "x", Needs: needs}.Describe(), "900 MiB with x"},
		{Alternative{Change: "x", Needs: needs, Value: 7, TimeRatio: 1.004}.Describe(), "7 with x, about as fast"},
		{Alternative{Change: "x", Needs: needs, TimeRatio: 1.25}.Describe(), "900 MiB with x, about 25 % slower"},
		{Alternative{Change: "x"}.Describe(), "nothing fits with x"},
		{Advice{}.Hint(), ""},
		{loop(1, LoopStyle{}).Describe(), "many inputs of length 9 in one process"},
		{loop(2, LoopStyle{}).Describe(), "lengths 5 to 9 in one process, in any order"},
		{loop(2, LoopStyle{KeepResults: 1}).Assumption(), last},
		{loop(1, LoopStyle{MaxTokens: 9}).Assumption(), last},
		{loop(2, LoopStyle{MaxTokens: 9}).Assumption(), last + "; every length occurs (gaps pad batches more, so ask with your file)"},
		{loop(2, LoopStyle{KeepResults: 2}).Assumption(), "at most 2 earlier results stay on the GPU"},
		{loop(2, LoopStyle{EmptyCache: true}).Assumption(), "each result is deleted or moved off the GPU, then torch.cuda.empty_cache() is called"},
		{with(func(r *Recommendation) { r.Stream, r.CardTotal = &Stream{Orders: 1}, 898*proto.MiB }).DescribeNeed(), "at least 900 MiB"},
		{with(func(r *Recommendation) { r.Stream, r.CardTotal = &Stream{Orders: 1}, 900*proto.MiB }).DescribeNeed(), "900 MiB"},
		{with(func(r *Recommendation) { r.Stream = &Stream{Orders: 1} }).DescribeNeed(), "900 MiB"},
		{with(func(r *Recommendation) { r.Basis = BasisCoefficients }).DescribeChecks(),
			"an upper bound from the cap formula"},
		{with(func(r *Recommendation) { r.Basis = BasisProgram }).DescribeChecks(),
			"predicted; this size never ran"},
	} {
		if c[0] != c[1] {
			t.Errorf("case %d: got %q, want %q", i, c[0], c[1])
		}
	}
}

func TestAnAnswerWithoutMarginsSaysWhy(t *testing.T) {
	for want, r := range map[string]Recommendation{
		"cap formula":       {Grounds: Grounds{Basis: BasisCoefficients}},
		"includes the risk": {},
	} {
		if r.SetSize(sizing.Result{}); !strings.Contains(r.DescribeMargins(), want) {
			t.Errorf("%q lacks %q", r.DescribeMargins(), want)
		}
		r.SetSize(sizing.Result{Margins: sizing.Margins{{Bytes: proto.MiB, Why: "a reason"}}})
		if r.DescribeMargins() != "1 MiB: a reason" {
			t.Errorf("with a margin: %q", r.DescribeMargins())
		}
	}
}

func TestOnlyBoundsAndUnknownReservesAreLoose(t *testing.T) {
	for _, c := range []struct {
		basis              Basis
		predicted, reserve proto.Bytes
		want               bool
	}{
		{BasisNeighbour, 0, 1, true},
		{BasisCoefficients, 1, 1, true}, // a fitted curve
		{BasisCoefficients, 0, 1, false},
		{BasisCoefficients, 0, 0, true},
		{BasisBoundary, 0, 1, false},
		{BasisBoundary, 0, 0, true},
	} {
		var r Recommendation
		r.Basis = c.basis
		r.Predicted = c.predicted
		r.Reserve = c.reserve
		if r.IsLoose() != c.want {
			t.Errorf("%+v: got %t", c, r.IsLoose())
		}
	}
}

// A T4 has 14908 MiB, and another GPU model costs 2.8 % unless the answer has that margin already.
func TestFittingCardsCountTheMarginForAnotherGPUOnce(t *testing.T) {
	for want, edits := range map[string][]func(*Recommendation){
		"24 GB": {func(*Recommendation) {},
			func(r *Recommendation) {
				warnOf(warning.OtherCard)(r)
				r.Margins = []Margin{}
			}},
		"16 GB": {warnOf(warning.OtherCard),
			func(r *Recommendation) { r.Margins = []Margin{{Rule: sizing.OtherGPU, Bytes: 1}} }},
	} {
		for i, edit := range edits {
			var r Recommendation
			r.GPU = "NVIDIA H200"
			r.QuotaKind = proto.QuotaProcess
			r.Boundary = 14700 * proto.MiB
			r.Reserve = 14900 * proto.MiB
			if edit(&r); !strings.Contains(r.DescribeFittingCards(), want) {
				t.Errorf("case %d: %q, want %s", i, r.DescribeFittingCards(), want)
			}
		}
	}
}
