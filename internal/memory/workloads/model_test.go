package workloads

import (
	"compress/bzip2"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func readLines[T any](t *testing.T, path string) (rows []T) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var in io.Reader = file
	if strings.HasSuffix(path, ".bz2") {
		in = bzip2.NewReader(file)
	}
	for decoder := json.NewDecoder(in); decoder.More() || rows == nil; {
		var row T
		if err := decoder.Decode(&row); err != nil {
			t.Fatal(err)
		}
		rows = append(rows, row)
	}
	return rows
}

func mustOpen(t *testing.T, workload string, params map[string]string) *Model {
	t.Helper()
	m, err := Open(workload, params)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func findBoundary(t *testing.T, m *Model, size [3]int) proto.Bytes {
	t.Helper()
	p, err := m.Family().At(size[0], size[1], size[2])
	if err != nil {
		t.Fatal(err)
	}
	r, err := p.Sweep(allocator.SweepOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return proto.Bytes(r.Boundary)
}

// realRun is a line that record.py wrote.
type realRun struct {
	Workload, Residues           string
	Params                       map[string]string
	SeqLen                       int `json:"seq_len"`
	Batch, Chunk, Passes, Blocks int
	Seconds                      float64
	Ops                          []int64
}

// opList writes operations as record.py does.
type opList struct {
	sizes, ops []int64
	allocated  int32
}

func (l *opList) Alloc(size int32) int32 {
	l.ops = append(l.ops, l.sizes[size])
	l.allocated++
	return l.allocated - 1
}

func (l *opList) Free(block int32) { l.ops = append(l.ops, int64(block-l.allocated)) }

func TestModelsEqualHeldOutRuns(t *testing.T) {
	const scratch = 64 << 10 // a few kernels' scratch space follows no rule
	runs, identical := readLines[realRun](t, "testdata/held-out.jsonl.bz2"), 0
	for _, real := range runs {
		m := mustOpen(t, real.Workload, real.Params)
		infer := real.Workload == ESMFold && real.Residues != ""
		m.options = options{passes: real.Passes, blocks: real.Blocks, residues: real.Residues, padded: infer}
		o := m.describeRun(real.SeqLen, real.Batch, real.Chunk).outline()
		list := opList{sizes: o.Sizes}
		if o.Write(&list); len(list.ops) != o.Ops {
			t.Errorf("%s has %d operations, and announces %d", o.Key, len(list.ops), o.Ops)
		}
		got, want := list.ops[m.LoadOps():], real.Ops
		if slices.Equal(got, want) {
			identical++
		}
		if infer || real.SeqLen == 1 { // these make a few more, or fewer, tiny tensors
			small := func(op int64) bool { return op < scratch }
			got, want = slices.DeleteFunc(got, small), slices.DeleteFunc(want, small)
		}
		if !slices.EqualFunc(got, want, func(a, b int64) bool { return a == b || min(a, b) > 0 && max(a, b) < scratch }) {
			t.Errorf("%s differs from the real run at length %d, batch %d, chunk size %d", o.Key, real.SeqLen, real.Batch, real.Chunk)
		}
	}
	t.Logf("%d runs, %d of them identical to the byte", len(runs), identical)
}

func TestModelsPredictCertifiedBoundaries(t *testing.T) {
	for _, c := range readLines[proto.CellReport](t, "../../../docs/measured/h200-builtin/certified.jsonl") {
		m := mustOpen(t, c.Workload.Name, c.Workload.Params)
		got, want := findBoundary(t, m, [3]int{c.SeqLen, c.Batch, c.ChunkSize}), c.Boundary.Boundary
		if max(got-want, want-got) > 2*proto.MiB || m.Outside() < c.ProcessPeak-c.PeakReserved {
			t.Errorf("%v at length %d: boundary %v and %v outside; measured were %v and %v", c.Workload, c.SeqLen, got, m.Outside(), want, c.ProcessPeak-c.PeakReserved)
		}
		if peak := m.PeakAllocated(c.SeqLen, c.Batch, c.ChunkSize); peak > c.PeakAllocated || peak < c.PeakAllocated/100*97 {
			t.Errorf("%v at length %d: a peak of %v is no close lower bound of %v", c.Workload, c.SeqLen, peak, c.PeakAllocated)
		}
	}
}

// The times are of another day than those that the model was fitted to.
func TestSecondsMatchHeldOutTimes(t *testing.T) {
	m := mustOpen(t, ESMFold, map[string]string{"recycles": "0"})
	var errs []float64
	for _, real := range readLines[realRun](t, "testdata/times.jsonl") {
		errs = append(errs, math.Abs(m.Seconds(real.SeqLen, real.Batch, real.Chunk)/real.Seconds-1))
	}
	slices.Sort(errs)
	median, worst := errs[len(errs)/2], errs[len(errs)-1]
	if t.Logf("%d runs: median error %.3f, worst %.3f", len(errs), median, worst); median > 0.06 || worst > 0.2 {
		t.Error("the time model is too far off")
	}
}

func TestResidueMarginCoversOtherProteins(t *testing.T) {
	for _, size := range [][3]int{{400, 1, 64}, {1000, 1, 0}, {400, 5, 64}} {
		m := mustOpen(t, ESMFold2, nil)
		bound := findBoundary(t, m, size) + m.ResidueMargin(size[0], size[1])
		for _, m.residues = range []string{"G", "KH", "F", "YW", residueLetters} {
			if got := findBoundary(t, m, size); got > bound {
				t.Errorf("%v of %s needs %v, above the bound of %v", size, m.residues, got, bound)
			}
		}
	}
}

func TestResidueMarginDoesNotOverflow(t *testing.T) {
	m := mustOpen(t, ESMFold2, nil)
	if got := m.ResidueMargin(proto.MaxSeqLen, 65_536); got < maxSize {
		t.Errorf("the margin at the largest size is %v", got)
	}
}

func TestEveryCodePathUnrolls(t *testing.T) {
	used := map[string]bool{}
	for _, m := range []*Model{mustOpen(t, ESMFold, nil), mustOpen(t, ESMFold, map[string]string{"stem": "float32", "recycles": "0"}),
		mustOpen(t, ESMFold, map[string]string{"convert": "gpu"}), mustOpen(t, ESMFold2, nil), mustOpen(t, ESMFold2, map[string]string{"dtype": "float32"})} {
		for i := range 72 {
			variant, length, batch, chunk := []*Model{m, m.WithPadding()}[i%2], []int{1, 2, 9}[i/2%3], 1+i/6%3, []int{0, 1, 4, 64}[i/18]
			r := variant.describeRun(length, batch, chunk)
			r.blocks, used[r.name], used[m.loadName()] = 4, true, true
			o := r.outline()
			counter := byteCounter{sizes: o.Sizes}
			if o.Write(&counter); slices.Min(o.Sizes) < 1 || counter.live < int64(m.Weights()) {
				t.Errorf("%s at length %d, batch %d has an empty tensor, or frees weights", o.Key, length, batch)
			}
		}
	}
	if len(used) != len(openArchive().templates) {
		t.Errorf("%d of %d templates were used", len(used), len(openArchive().templates))
	}
}

func TestSkippedChunksChangeNoOutcome(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 12 {
		m := mustOpen(t, ESMFold, []map[string]string{nil, {"stem": "float32"}, {"convert": "gpu"}}[i%3]).WithPadding()
		chunk, batch := 4<<random.IntN(5), []int{1, 1, 2, 7}[i%4]
		length := (12*chunk + random.IntN(16*chunk)) / batch
		var maps [2][]allocator.Interval
		var events [2]int
		for k, model := range []*Model{m, m.WithEveryChunk()} {
			program, err := model.Family().At(length, batch, chunk)
			if err != nil {
				t.Fatal(err)
			}
			sweep, err := program.Sweep(allocator.SweepOptions{OneLayout: true})
			if err != nil {
				t.Fatal(err)
			}
			maps[k], events[k] = sweep.Map, program.Events()
		}
		if !slices.Equal(maps[0], maps[1]) || events[0] >= events[1] {
			t.Errorf("length %d, batch %d, chunk size %d: %v operations give %v", length, batch, chunk, events, maps)
		}
	}
}

func TestLargeRunsAreShortenedOrRefused(t *testing.T) {
	m := mustOpen(t, ESMFold, map[string]string{"recycles": "64"})
	if _, err := m.Family().Domain(2000, 1, 4); err != nil || m.Doubt(2000, 1, 4) == "" || mustOpen(t, ESMFold, nil).Doubt(2000, 1, 4) != "" {
		t.Errorf("%v; doubts %q and %q", err, m.Doubt(2000, 1, 4), mustOpen(t, ESMFold, nil).Doubt(2000, 1, 4))
	}
	for _, size := range [][3]int{{0, 1, 0}, {35000, 1, 64}, {1_000_000, 100_000, 1}, {2, 100_000, 1}} {
		if _, err := m.WithEveryChunk().Family().At(size[0], size[1], size[2]); !errors.Is(err, allocator.ErrOutOfDomain) || m.PeakAllocated(size[0], size[1], size[2]) < m.Weights() {
			t.Errorf("%v: %v", size, err)
		}
	}
}

func TestOpenNamesTheParameter(t *testing.T) {
	for name, value := range map[string]string{"trunk": "float16", "model": "esmfold_8b", "recycles": "-1", "stem": "int8", "convert": "", "residues": "W"} {
		if _, err := Open(ESMFold, map[string]string{name: value}); !strings.Contains(fmt.Sprint(err), name) {
			t.Errorf("%s=%s: %v", name, value, err)
		}
	}
	if _, err := Open(ESMFold2, map[string]string{"residues": "AéA"}); err == nil {
		t.Error("a letter that is no residue was accepted")
	}
}
