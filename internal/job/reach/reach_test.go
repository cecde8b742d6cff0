package reach

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// tokens returns steps that take batches of tokens, the widest of some width.
func tokens(trains bool, count, width int, varies bool) proto.StepKind {
	input := proto.StepInput{Name: "0.0", IsInteger: true, Shape: []int{16, width}}
	if varies {
		input.Varying = []int{1}
	}
	return proto.StepKind{
		Module: "Net", Trains: trains, Count: count, Bytes: proto.Bytes(width) << 20, Inputs: []proto.StepInput{input},
	}
}

func padded(width int) proto.StepKind         { return tokens(true, 3, width, false) }
func dynamic(count, width int) proto.StepKind { return tokens(true, count, width, true) }

// trimmed returns steps that get padded inputs, and work on at most some of their tokens.
func trimmed(width, longest int) proto.StepKind {
	k := padded(width)
	k.Differs = true
	k.Bytes = padded(longest).Bytes
	return k
}

func withInput(k proto.StepKind, shape []int, varying ...int) proto.StepKind {
	k.Inputs = append(k.Inputs, proto.StepInput{Name: "0.1", Shape: shape, Varying: varying})
	return k
}

func withLabels(k proto.StepKind, width int, varying ...int) proto.StepKind {
	k = withInput(k, []int{16, width}, varying...)
	k.Inputs[len(k.Inputs)-1].IsInteger = true
	return k
}

func writing(k proto.StepKind, written int) proto.StepKind {
	k.Trains = false
	k.Tokens = written
	k.WithPrompt = k.Inputs[0].Shape[1] + written
	return k
}

type jobAt func(length int) []proto.StepKind

func one(kind func(length int) proto.StepKind) jobAt {
	return func(length int) []proto.StepKind { return []proto.StepKind{kind(length)} }
}

func sweep(job jobAt, lengths ...int) []Cell {
	return lists.Map(lengths, func(length int) Cell {
		return Cell{SeqLen: length, Batch: 16, Recordings: []*proto.Steps{{Kinds: job(length)}}}
	})
}

func listShortLengths(cells []Cell) []int {
	return lists.Map(FindShortfalls(cells, true), func(s Shortfall) int { return s.SeqLen })
}

func TestJobsThatFallShort(t *testing.T) {
	top := []int{512}
	all := []int{128, 256, 512}
	for name, c := range map[string]struct {
		job  jobAt
		want []int
	}{
		"three dynamic steps":  {one(func(n int) proto.StepKind { return dynamic(3, min(n, 301)) }), top},
		"a single step":        {one(func(n int) proto.StepKind { return tokens(true, 1, min(n, 301), false) }), top},
		"padded to a multiple": {one(func(n int) proto.StepKind { return padded(min(n, 384)) }), top},
		"a share, by chance":   {one(func(n int) proto.StepKind { return dynamic(20, n*7/8) }), all},
		"half, in three steps": {one(func(n int) proto.StepKind { return dynamic(3, n/2) }), all},
		"another unit":         {one(func(n int) proto.StepKind { return padded(160 * min(n, 301)) }), top},
		"flat in another unit": {one(func(n int) proto.StepKind { return padded(160 * min(n, 140)) }), all[1:]},
		"a reply that ends":    {one(func(n int) proto.StepKind { return writing(padded(16), min(n, 140)) }), all[1:]},
		"prompts":              {one(func(n int) proto.StepKind { return writing(dynamic(3, min(n, 301)), 4) }), top},
		"features as wide as the length": {one(func(n int) proto.StepKind {
			return withInput(proto.StepKind{Trains: true, Count: 3}, []int{16, min(n, 301), 512}, 1)
		}), top},
		"labels that follow, and a text that does not": {one(func(n int) proto.StepKind {
			return withInput(dynamic(3, min(n, 301)), []int{16, n / 4})
		}), top},
		"only the labels vary": {one(func(n int) proto.StepKind { return withLabels(padded(n), 70, 1) }), all},
		"three batches of captions": {one(func(n int) proto.StepKind {
			return withInput(dynamic(3, 31), []int{16, 3, n, n})
		}), all},
		"a loss over as many tokens as the length": {one(func(int) proto.StepKind {
			k := dynamic(3, 32)
			k.Inputs = append(k.Inputs, proto.StepInput{Name: "1.0", Shape: []int{16 * 32, 800}, Varying: []int{0}})
			return k
		}), all},
		"only the evaluation gets there": {func(n int) []proto.StepKind {
			return []proto.StepKind{dynamic(3, min(n, 301)), tokens(false, 12, n, true)}
		}, top},
		"only the training gets there": {func(n int) []proto.StepKind {
			return []proto.StepKind{dynamic(12, n), tokens(false, 2, min(n, 301), true)}
		}, top},
		"training below every length": {func(n int) []proto.StepKind {
			return []proto.StepKind{tokens(true, 1, 96, false), tokens(false, 12, n, true)}
		}, all},
		"one short batch of evaluation": {func(n int) []proto.StepKind {
			return []proto.StepKind{padded(n), tokens(false, 1, 90, false)}
		}, all},
		"a reply far below the length": {one(func(int) proto.StepKind { return writing(padded(20), 5) }), all},
		"padding that is cut off":      {one(func(n int) proto.StepKind { return trimmed(n, min(n, 301)) }), top},
		"no tensors":                   {one(func(int) proto.StepKind { return proto.StepKind{Differs: true} }), all},
	} {
		if got := listShortLengths(sweep(c.job, all...)); !slices.Equal(got, c.want) {
			t.Errorf("%s: it falls short at %v, want %v", name, got, c.want)
		}
	}
}

func TestJobsThatReachTheirLengths(t *testing.T) {
	for name, job := range map[string]jobAt{
		"padded":         one(padded),
		"a whole epoch":  one(func(n int) proto.StepKind { return dynamic(12, n) }),
		"shifted labels": one(func(n int) proto.StepKind { return dynamic(3, n-1) }),
		"a prefix":       one(func(n int) proto.StepKind { return dynamic(3, n+197) }),
		"sound samples":  one(func(n int) proto.StepKind { return dynamic(12, 160*n) }),
		"sound frames":   one(func(n int) proto.StepKind { return dynamic(12, n/4) }),
		"rounded up":     one(func(n int) proto.StepKind { return padded((n + 255) / 256 * 256) }),
		"rounded down":   one(func(n int) proto.StepKind { return padded(n / 32 * 32) }),
		"rounded frames": one(func(n int) proto.StepKind { return padded(n / 14) }),
		"windows":        one(func(n int) proto.StepKind { return tokens(false, (n+255)/256, min(n, 256), false) }),
		"of a reply":     one(func(n int) proto.StepKind { return writing(dynamic(3, 25), n) }),
		"shorter labels": one(func(n int) proto.StepKind { return withInput(dynamic(9, n), []int{16, 128}, 1) }),
		"padded labels":  one(func(n int) proto.StepKind { return withLabels(padded(n), 70) }),
		"many labels":    one(func(n int) proto.StepKind { return withLabels(dynamic(12, n), 70, 1) }),
		"captions of pictures": one(func(n int) proto.StepKind {
			return withInput(dynamic(12, 31), []int{16, 3, n, n})
		}),
		"a model as wide as the length": one(func(n int) proto.StepKind {
			k := padded(64)
			k.Bytes *= proto.Bytes(n)
			return k
		}),
		"an evaluation of one length": func(n int) []proto.StepKind {
			return []proto.StepKind{padded(n), tokens(false, 3, 128, false)}
		},
		"uneven work on full inputs": one(func(n int) proto.StepKind { return trimmed(n, n) }),
		"a tiny trial before the training": func(n int) []proto.StepKind {
			trial := tokens(false, 1, 16, false)
			trial.Bytes = proto.MiB
			return []proto.StepKind{trial, padded(n)}
		},
		"samples after the training": func(n int) []proto.StepKind {
			sample := writing(dynamic(2, 9), 6)
			sample.Bytes = proto.MiB
			return []proto.StepKind{padded(n), sample}
		},
	} {
		if got := listShortLengths(sweep(job, 128, 129, 200, 256, 299, 511, 512)); len(got) > 0 {
			t.Errorf("%s: it falls short at %v", name, got)
		}
	}
}

func TestASweepOfOneCell(t *testing.T) {
	for _, kind := range []proto.StepKind{dynamic(3, 301), tokens(true, 1, 301, false)} {
		cells := sweep(one(func(int) proto.StepKind { return kind }), 512)
		want := []Shortfall{{SeqLen: 512, Batch: 16, Trains: true, Reached: 301}}
		if got := FindShortfalls(cells, true); !slices.Equal(got, want) {
			t.Errorf("%+v: got %+v", kind, got)
		}
		// Only inputs that differ count against a job whose command does not take the length.
		if got := FindShortfalls(cells, false); (len(got) > 0) != (kind.Count > 1) {
			t.Errorf("%+v, without {seq_len}: got %+v", kind, got)
		}
		cells[0].Recordings = append(cells[0].Recordings, &proto.Steps{Kinds: []proto.StepKind{dynamic(3, 512)}})
		if got := FindShortfalls(cells, true); len(got) > 0 {
			t.Errorf("%+v, and another recording that reaches the length: got %+v", kind, got)
		}
	}
}

func TestOneCellIsNotReachedByWhatOnlyLooksLikeItsLength(t *testing.T) {
	for name, kind := range map[string]proto.StepKind{
		"a vector as wide as the length": withInput(dynamic(5, 140), []int{16, 512}),
		"padding that is cut off":        trimmed(512, 140),
	} {
		if got := listShortLengths(sweep(one(func(int) proto.StepKind { return kind }), 512)); len(got) == 0 {
			t.Errorf("%s has reached the length", name)
		}
	}
}

func TestABatchThatTheDataCannotFill(t *testing.T) {
	for steps, want := range map[int][]Shortfall{
		3: {{SeqLen: 128, Batch: 32, Trains: true, IsOfBatch: true, Reached: 20}},
		6: nil, // it takes each batch in two pieces
	} {
		large := tokens(true, steps, 128, false)
		large.Inputs[0].Shape[0] = 20
		cells := append(sweep(one(padded), 128), Cell{128, 32, []*proto.Steps{{Kinds: []proto.StepKind{large}}}})
		if got := FindShortfalls(cells, true); !slices.Equal(got, want) {
			t.Errorf("with %d steps, got %+v", steps, got)
		}
	}
}

func TestADecodersFirstTokensAreNotTheLengthOfASound(t *testing.T) {
	// Whisper pads each clip to 3,000 frames, and starts each reply with four tokens. The length is in seconds.
	sound := withInput(proto.StepKind{Module: "Encoder", Count: 2}, []int{16, 80, 3000})
	text := tokens(false, 2, 12, false)
	text.Module = "Encoder"
	prompt := writing(tokens(false, 2, 4, false), 8)
	decoder := withInput(prompt, []int{16, 1500, 384})

	for name, c := range map[string]struct {
		kinds []proto.StepKind
		want  []int
	}{
		"a sound":                    {[]proto.StepKind{sound, decoder}, nil},
		"a short text":               {[]proto.StepKind{text, decoder}, []int{30}},
		"a prompt beside an encoder": {[]proto.StepKind{sound, prompt}, []int{30}},
	} {
		cells := sweep(func(int) []proto.StepKind { return c.kinds }, 30)
		if got := listShortLengths(cells); !slices.Equal(got, c.want) {
			t.Errorf("%s falls short at %v, want %v", name, got, c.want)
		}
	}
}
