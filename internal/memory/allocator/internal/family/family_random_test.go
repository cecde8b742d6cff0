package family

import (
	"encoding/json"
	"errors"
	"math/big"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// drawPiece invents a program: loops that turn once a chunk, the last of them
// with smaller blocks, between straight parts, sizes drawn from polynomials.
func drawPiece(t *rapid.T, chunk int) func(cell) *Program {
	degree := 3
	if chunk > 0 {
		degree = 2
	}
	var sizes []polynomial
	for range rapid.IntRange(1, 4).Draw(t, "sizes") {
		p := polynomial{perRow: chunk > 0 && rapid.Bool().Draw(t, "per row")}
		for _, m := range basis(degree, true) {
			if rapid.IntRange(0, 2).Draw(t, "term") == 0 {
				p.terms = append(p.terms, term{m, big.NewRat(int64(rapid.IntRange(1, 2000).Draw(t, "coef"))*int64(max(chunk, 1)), 1)})
			}
		}
		if len(p.terms) > 0 {
			sizes = append(sizes, p)
		}
	}
	if len(sizes) == 0 {
		sizes = append(sizes, polynomial{terms: []term{{monomial{1, 1}, big.NewRat(512, 1)}}})
	}
	type part struct {
		loop   bool
		allocs []int
		order  []int // of the frees
	}
	var parts []part
	for range rapid.IntRange(1, 5).Draw(t, "parts") {
		p := part{loop: chunk > 0 && rapid.Bool().Draw(t, "loop")}
		p.allocs = rapid.SliceOfN(rapid.IntRange(0, len(sizes)-1), 1, 4).Draw(t, "allocs")
		for i := range p.allocs {
			p.order = append(p.order, i)
		}
		p.order = rapid.Permutation(p.order).Draw(t, "order")
		parts = append(parts, p)
	}
	return func(c cell) *Program {
		b := caching.NewBuilder([]lane{{}}, nil, 0)
		full := cell{c.seqLen, c.batch, c.chunk}
		for _, p := range parts {
			turns := 1
			if p.loop {
				turns = c.chunks()
			}
			b.Add(step{Kind: caching.OpAlloc}, 512) // tells the parts apart
			for turn := range turns {
				var at []int
				for i, k := range p.allocs {
					size := sizes[k]
					size.perRow = size.perRow && p.loop && turn == turns-1
					n, err := size.at(full)
					if err != nil {
						t.Fatal(err)
					}
					b.Add(step{Kind: caching.OpAlloc}, n)
					at = append(at, i)
				}
				for _, i := range p.order {
					k := slices.Index(at, i)
					b.Add(step{Kind: caching.OpFree, Arg: int32(len(at) - 1 - k)}, 0)
					at = slices.Delete(at, k, k+1)
				}
			}
		}
		return b.Program()
	}
}

// TestFamilyOfRandomPrograms: what is built from enough recordings gives every
// other cell exactly; from too few it gives an error, or still the truth.
func TestFamilyOfRandomPrograms(t *testing.T) {
	built, refused, compared := 0, 0, 0
	rapid.Check(t, func(t *rapid.T) {
		chunk := rapid.SampledFrom([]int{0, 16}).Draw(t, "chunk")
		truth := drawPiece(t, chunk)
		lengths := rapid.SampledFrom([][]int{{64, 96, 128, 160}, {64, 80, 97, 111, 128}, {70, 77, 83}}).Draw(t, "lengths")
		batches := rapid.SampledFrom([][]int{{1}, {2, 3}, {2}}).Draw(t, "batches")
		var recordings []Recording
		for _, l := range lengths {
			for _, b := range batches {
				recordings = append(recordings, Recording{l, b, chunk, eventsOf(truth(cell{l, b, chunk}))})
			}
		}
		f, err := BuildFamily(recordings)
		if err != nil {
			if errors.Is(err, ErrTooFewTraces) && (len(lengths) < 4 || chunk > 0) {
				refused++
				return
			}
			t.Fatal(err)
		}
		built++
		text, err := json.Marshal(f)
		if err != nil {
			t.Fatal(err)
		}
		f = &Family{}
		if err := json.Unmarshal(text, f); err != nil {
			t.Fatal(err)
		}
		for _, l := range []int{64, 100, 112, 145, 192, 250} {
			for _, b := range []int{1, 2, 3, 5} {
				got, err := f.At(l, b, chunk)
				if errors.Is(err, ErrOutOfDomain) {
					continue
				}
				compared++
				want := truth(cell{l, b, chunk})
				if err != nil || !sameProgram(got, want) {
					t.Fatalf("L=%d B=%d is not the true program: %v", l, b, err)
				}
			}
		}
	})
	t.Logf("%d families built, %d refused, %d cells compared", built, refused, compared)
	if built < 50 || refused == 0 || compared < 5*built {
		t.Error("the random programs do not exercise the family")
	}
}

// eventsOf replays a program into the trace of a recording.
func eventsOf(p *Program) []Event {
	var events []Event
	p.Replay(Settings{}, ReplayOptions{Observe: func(e Event) { events = append(events, e) }})
	return events
}

// FuzzFamily: no file makes the reader panic, and what it accepts gives a
// program for its base.
func FuzzFamily(f *testing.F) {
	p := caching.NewBuilder([]lane{{}}, nil, 0)
	p.Add(step{Kind: caching.OpAlloc}, 512)
	p.Add(step{Kind: caching.OpFree}, 0)
	small := &piece{base: cell{64, 1, 0}, streams: []lane{{}},
		steps: []step{{Kind: caching.OpAlloc}, {Kind: caching.OpFree}}, sizeOf: []int32{0, 0}}
	small.sizes = []polynomial{{terms: []term{{monomial{1, 1}, big.NewRat(512, 1)}}}}
	small.domain = Domain{SeqLenFrom: 64, SeqLenTo: 256, BatchFrom: 1, BatchTo: 1, Tested: Untested, recorded: []cell{small.base}}
	text, err := json.Marshal(&Family{pieces: []*piece{small}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(string(text))
	f.Fuzz(func(t *testing.T, text string) {
		var family Family
		if err := json.Unmarshal([]byte(text), &family); err != nil {
			if said := err.Error(); len(said) > 2000 || strings.ContainsAny(said, "\n\r") {
				t.Errorf("an error of %d bytes: %.300q", len(said), said)
			}
			return
		}
		first, err := json.Marshal(&family)
		if err != nil {
			t.Fatal(err)
		}
		var again Family
		if err := json.Unmarshal(first, &again); err != nil {
			t.Fatalf("what was written cannot be read: %v\n%s", err, first)
		}
		if second, err := json.Marshal(&again); err != nil || string(second) != string(first) {
			t.Errorf("written as %s, and then as %s, %v", first, second, err)
		}
		for _, d := range family.Domains() {
			if _, err := family.At(d.SeqLenFrom, d.BatchFrom, d.Chunk); err != nil && !errors.Is(err, ErrOutOfDomain) && !errors.Is(err, errBroken) {
				t.Errorf("%v: %v", d, err)
			}
		}
	})
}

// tape is a fuzz input, read byte by byte; behind its end it is zeros.
type tape struct{ data []byte }

func (t *tape) next() int {
	if len(t.data) == 0 {
		return 0
	}
	b := t.data[0]
	t.data = t.data[1:]
	return int(b)
}

// sizes are polynomials in length and batch.
func (t *tape) sizes() (sizes []polynomial) {
	for range 1 + t.next()%3 {
		var p polynomial
		for _, m := range basis(2, true) {
			if c := t.next(); c%3 == 1 {
				p.terms = append(p.terms, term{m, big.NewRat(int64(c)*16, 1)})
			}
		}
		if len(p.terms) == 0 {
			p.terms = []term{{monomial{1, 1}, big.NewRat(512, 1)}}
		}
		sizes = append(sizes, p)
	}
	return sizes
}

// FuzzBuild: programs are built from recordings or refused for a reason that has a
// name; what is built gives its recordings back, survives being written, and
// predicts for each cell of its domain a trace that passes its own check.
func FuzzBuild(f *testing.F) {
	f.Add([]byte{0, 0, 1, 8, 0, 0, 1, 2, 1, 0, 1, 0, 1, 0})
	f.Add([]byte{1, 0, 2, 8, 4, 1, 40, 3, 9, 0, 1, 1, 2, 0, 1, 1, 0, 0, 1})
	f.Add([]byte{0, 131, 1, 8, 0, 0, 1, 2, 1, 0, 1, 0, 1, 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		in := &tape{data}
		chunk := 16 * (in.next() % 2)
		alter := in.next()
		sizes := in.sizes()
		steps := in.data[:min(len(in.data), 40)]
		var recordings []Recording
		for i, l := range []int{32, 48, 61, 80}[:3+in.next()%2] {
			c := cell{l, 1 + i%2*(alter%2), chunk}
			r := Recording{c.seqLen, c.batch, chunk, eventsOf(buildFromTape(t, steps, sizes, c))}
			if len(r.Events) == 0 {
				return
			}
			if i == 1 && alter >= 128 {
				e := &r.Events[alter*31%len(r.Events)]
				e.Size += int64(alter % 3 * 512)
				e.Addr ^= uint64(alter / 4 % 3 << 20)
			}
			recordings = append(recordings, r)
		}
		family, err := BuildFamily(recordings)
		if err != nil {
			checkRefusal(t, err, alter >= 128)
			return
		}
		givesBack(t, family, recordings)
	})
}

// buildFromTape returns a program that does the steps once for each chunk. An odd step frees, an even one allocates.
func buildFromTape(t *testing.T, steps []byte, sizes []polynomial, c cell) *Program {
	b := caching.NewBuilder([]lane{{}}, nil, 0)
	for range max(1, c.chunks()) {
		for _, s := range steps {
			if s%2 == 1 && b.Live() > 0 {
				b.Add(step{Kind: caching.OpFree, Arg: int32(int(s/2) % b.Live())}, 0)
				continue
			}
			n, err := sizes[int(s/2)%len(sizes)].at(c)
			if err != nil {
				t.Fatal(err)
			}
			b.Add(step{Kind: caching.OpAlloc}, n)
		}
		for b.Live() > 0 {
			b.Add(step{Kind: caching.OpFree}, 0)
		}
	}
	return b.Program()
}

// checkRefusal wants an error of one line. Unless a recording was damaged, it must be one of the named errors.
func checkRefusal(t *testing.T, err error, damaged bool) {
	if text := err.Error(); len(text) > 4000 || strings.Contains(text, "\n") {
		t.Errorf("%.300q", text)
	}
	named := errors.Is(err, ErrTooFewTraces) || errors.Is(err, ErrSequencesDiffer) || errors.Is(err, ErrNotPolynomial)
	if !damaged && !named {
		t.Errorf("refused for no reason that has a name: %v", err)
	}
}

// givesBack holds a family to its recordings, its own text, and what it predicts.
func givesBack(t *testing.T, family *Family, recordings []Recording) {
	t.Helper()
	text, err := json.Marshal(family)
	if err != nil {
		t.Fatal(err)
	}
	again := &Family{}
	if err := json.Unmarshal(text, again); err != nil {
		t.Fatalf("what was written cannot be read: %v", err)
	}
	if second, err := json.Marshal(again); err != nil || string(second) != string(text) {
		t.Errorf("it is written as %s and then as %s, %v", text, second, err)
	}
	for _, r := range recordings {
		p, err := again.At(r.SeqLen, r.Batch, r.Chunk)
		want, errWant := caching.Compile(r.Events)
		if err != nil || errWant != nil || !sameProgram(p, want) {
			t.Errorf("L%d B%d is not its recording: %v, %v", r.SeqLen, r.Batch, err, errWant)
		}
	}
	for _, l := range []int{32, 40, 96, 128, 1 << 20} {
		events, err := again.Trace(l, 1, recordings[0].Chunk)
		if err != nil {
			if !errors.Is(err, ErrOutOfDomain) {
				t.Errorf("L%d: %v", l, err)
			}
			continue
		}
		if len(events) > 20_000 {
			continue
		}
		if check, err := caching.SelfCheck(events, Settings{}); err != nil || check.Mismatches > 0 {
			t.Errorf("L%d: the predicted trace fails its check: %+v, %v", l, check, err)
		}
	}
}

// sameProgram is whether two programs allocate and free the same.
func sameProgram(a, b *Program) bool {
	stepsA, sizesA := caching.ShapeOf(a)
	stepsB, sizesB := caching.ShapeOf(b)
	return slices.Equal(stepsA, stepsB) && slices.Equal(sizesA, sizesB)
}
