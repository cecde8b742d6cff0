package family

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// readScaling reads real recordings from an H200. The number in a file's name is
// the length for chunked models and the batch size for the others.
func readScaling(t *testing.T, name string, chunk int, values ...int) (all []Recording) {
	for _, n := range values {
		path := fmt.Sprintf("../../testdata/scaling/%s-%d.parquet", name, n)
		r := Recording{SeqLen: 1, Batch: n, Events: readTrace(t, path)}
		if chunk > 0 {
			r.SeqLen, r.Batch, r.Chunk = n, 1, chunk
		}
		all = append(all, r)
	}
	return all
}

func mustFit(t *testing.T, recordings []Recording) (*Family, []Holdout) {
	t.Helper()
	f, holdouts, err := FitFamily(recordings, nil)
	if err != nil {
		t.Fatal(err)
	}
	return reread(t, f), holdouts
}

func sweepWorst(t *testing.T, f *Family, c cell) caching.SweepResult {
	t.Helper()
	program, err := f.AtWorst(c.seqLen, c.batch, c.chunk, SweepOptions{})
	if err != nil {
		t.Fatal(err)
	}
	result, err := program.Sweep(SweepOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// For the LSTM and ResNet-18 the likeliest scenario alone is 11 % and 4 % too low.
func TestEstimateCoversLargeBatches(t *testing.T) {
	for _, c := range []struct {
		name      string
		from      []int
		to        int
		low, high float64
	}{
		{"gpt2", []int{2, 4, 6, 8}, 40, 0, 0},
		{"gpt2", []int{6, 8}, 40, 0, 0},
		{"resnet50", []int{2, 4, 6}, 180, 0, 0.03},
		{"resnet18amp", []int{16, 24, 32}, 1000, 0, 0.1},
		{"lstm", []int{8, 16, 24}, 700, -0.01, 0.01},
	} {
		f, holdouts := mustFit(t, readScaling(t, c.name, 0, c.from...))
		want, err := caching.Sweep(readScaling(t, c.name, 0, c.to)[0].Events, SweepOptions{})
		if err != nil {
			t.Fatal(err)
		}
		off := float64(sweepWorst(t, f, cell{1, c.to, 0}).Boundary)/float64(want.Boundary) - 1
		t.Logf("%s, batch %d from %v: %+.1f %%", c.name, c.to, c.from, 100*off)
		if off < c.low || off > c.high {
			t.Errorf("%s: off by %.4f, want %v to %v", c.name, off, c.low, c.high)
		}
		if d := f.Domains()[0]; !d.Estimated || (len(holdouts) == 1) != (len(c.from) > 2) || (d.Tested == LeftOneOut) != (len(c.from) > 2) {
			t.Errorf("%s: %+v, holdouts %v", c.name, d, holdouts)
		}
	}
}

// The expected boundaries are those of real recordings at these lengths.
func TestFitRunsOfFewChunks(t *testing.T) {
	recordings := readScaling(t, "esmfold-c128", 128, 300, 384, 512)
	f, _ := mustFit(t, recordings)
	checkPrediction(t, f, recordings[0], 0.002)
	if got := sweepWorst(t, f, cell{768, 1, 128}).Boundary / mib; got != 13668 || f.Domains()[0].Estimated {
		t.Errorf("ESMFold at 768: %d MiB, %v", got, f.Domains())
	}
	f, _ = mustFit(t, readScaling(t, "esmfold2", 64, 128, 192, 256))
	if _, got, err := f.FindWorst(400, 1, 64, SweepOptions{}); err != nil || got < 14946*mib || got > 14960*mib {
		t.Errorf("ESMFold2 at 400: %d MiB, %v", got/mib, err)
	}
}

// toyJob writes the events of an invented job.
type toyJob struct{ events []Event }

func (j *toyJob) alloc(bytes int) (free func()) {
	e := Event{Action: caching.Alloc, Addr: uint64(len(j.events) + 1), Size: int64(bytes)}
	j.events = append(j.events, e)
	return func() {
		for _, e.Action = range []caching.Action{caching.FreeRequested, caching.FreeCompleted} {
			j.events = append(j.events, e)
		}
	}
}

// train does one step: activations pile up, and each goes after a gradient of fixed size.
func (j *toyJob) train(batch int) {
	var activations []func()
	for layer := range 20 {
		activations = append(activations, j.alloc(batch*(layer+3)*100_000))
		if batch > 4 && layer%3 == 0 {
			j.alloc(400)()
		}
	}
	for layer, free := range slices.Backward(activations) {
		defer j.alloc((layer + 1) * 70_001)()
		free()
	}
}

// evaluate needs more for each sample than train, with only two tensors alive.
func (j *toyJob) evaluate(batch int) {
	free := func() {}
	for layer := range 40 {
		next := j.alloc(batch * (layer + 1) * 500_009)
		free()
		free = next
	}
	free()
}

func recordToy(run func(*toyJob, int), batches ...int) (all []Recording) {
	for _, batch := range batches {
		j := &toyJob{}
		j.alloc(500 << 20)
		run(j, batch)
		all = append(all, Recording{SeqLen: 1, Batch: batch, Events: j.events})
	}
	return all
}

func TestFitJobsThatDiffer(t *testing.T) {
	epochs := func(evalBatch func(int) int) func(*toyJob, int) {
		return func(j *toyJob, batch int) {
			for range 2 {
				for left := 1003; left > 0; left -= batch {
					j.train(min(left, batch))
				}
				j.evaluate(evalBatch(batch))
			}
		}
	}
	for name, run := range map[string]func(*toyJob, int){
		"epochs with a short last batch": epochs(func(batch int) int { return batch }),
		"evaluation at a fixed batch":    epochs(func(int) int { return 30 }),
		"stopped by a timer": func(j *toyJob, batch int) {
			for range 300 + 200*(batch%4) + batch {
				j.train(batch)
			}
		},
		"all pairs of a batch": func(j *toyJob, batch int) {
			j.alloc(batch * batch * 50_000)
			j.train(batch)
		},
		"data cut to whole batches": func(j *toyJob, batch int) {
			j.alloc(10_000_019 / batch * batch * 8)
			j.train(batch)
		},
		"a copy that small batches avoid": func(j *toyJob, batch int) {
			if batch > 4 {
				j.alloc(batch * 3_000_001)
			}
			j.train(batch)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, _ := mustFit(t, recordToy(run, 2, 4, 6))
			truth, err := caching.Compile(recordToy(run, 200)[0].Events)
			if err != nil {
				t.Fatal(err)
			}
			got, want := sweepWorst(t, f, cell{1, 200, 0}).Uncapped.PeakAllocated, truth.Replay(Settings{}, ReplayOptions{}).PeakAllocated
			if got < want-want/500 || got > want+want/100 {
				t.Errorf("peak %d MiB, want %d", got/mib, want/mib)
			}
		})
	}
}

func TestFitRefusesWithTheReason(t *testing.T) {
	mislabelled := readScaling(t, "gpt2", 0, 2, 4, 6)
	mislabelled[2].Batch = 7
	together := recordToy((*toyJob).train, 2, 4, 6)
	for i := range together {
		together[i].SeqLen = 64 * together[i].Batch
	}
	perSample := func(j *toyJob, batch int) {
		for range batch {
			j.alloc(5 << 20)
		}
		j.train(batch)
	}
	onlySmall := func(j *toyJob, batch int) {
		if j.train(batch); batch == 2 {
			j.alloc(1 << 30)
		}
	}
	for _, c := range []struct {
		recordings []Recording
		want       error
		says       string
	}{
		{mislabelled, ErrNotPolynomial, "bytes at batch 7"},
		{mislabelled[1:], ErrTooFewTraces, "not in proportion"},
		{mislabelled[:1], ErrTooFewTraces, "only batch 2"},
		{together, ErrTooFewTraces, "change together"},
		{recordToy(func(j *toyJob, _ int) { j.train(8) }, 2, 4, 6), ErrNotPolynomial, "no allocation grows with the batch size"},
		{recordToy(func(j *toyJob, batch int) { j.train(24 / batch) }, 2, 4, 6), ErrNotPolynomial, "one tensor has"},
		{recordToy(func(j *toyJob, batch int) { j.alloc(1 << (20 + batch))() }, 2, 4, 6), ErrNotPolynomial, "one tensor has"},
		{recordToy(perSample, 2, 4, 6), ErrSequencesDiffer, "the number of tensors grows"},
		{recordToy(onlySmall, 2, 4, 6), ErrSequencesDiffer, "the run at batch 2 holds"},
		{append(readScaling(t, "lstm", 0, 8, 16), readScaling(t, "resnet18amp", 0, 24)...), nil, "tensor"},
	} {
		if _, _, err := FitFamily(c.recordings, nil); err == nil || c.want != nil && !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("got %v, want %q", err, c.says)
		}
	}
}
