package quota_test

import (
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/builtin"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

var wholeJobs = flag.Int("jobs", 1, "how many random jobs TestWholeJobsFitTheirCaps replays")

// wholeJob is a file of proteins and the script that folds it.
type wholeJob struct {
	question answer.Question
	loop     answer.Loop
	lengths  []int
}

func builtIn(t *testing.T) quota.Adviser {
	t.Helper()
	view, err := builtin.Open()
	if err != nil {
		t.Fatal(err)
	}
	return quota.Adviser{View: view, Carried: true, Index: &quota.Index{}}
}

func (j wholeJob) ask(t *testing.T) answer.Recommendation {
	t.Helper()
	j.question.Workload, j.question.Batch, j.question.Kind = workloads.ESMFold, 1, proto.QuotaAllocator
	j.loop.Counts = map[int]int{}
	for _, length := range j.lengths {
		j.loop.Counts[length]++
	}
	r, err := builtIn(t).Answer(
		answer.Job{Question: j.question, Lengths: slices.Sorted(maps.Keys(j.loop.Counts)), Loop: j.loop})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// replay runs every input as infer() does, with its four passes, and with the smaller
// cuBLAS workspace if the job names a card.
func (j wholeJob) replay(t *testing.T, limit proto.Bytes, layout allocator.Layout) allocator.SeriesResult {
	t.Helper()
	model, err := workloads.Open(workloads.ESMFold, j.question.Params)
	if err != nil {
		t.Fatal(err)
	}
	if model = model.WithDefaultRecycles().WithPadding(); j.question.GPU != "" {
		model = model.WithSmallWorkspace()
	}
	var batches []allocator.SeriesInput
	tokens := j.loop.MaxTokens
	for _, length := range j.lengths {
		if tokens += length; tokens > j.loop.MaxTokens {
			batches, tokens = append(batches, allocator.SeriesInput{}), length
		}
		last := &batches[len(batches)-1]
		last.SeqLen, last.Batch = length, last.Batch+1
	}
	o := allocator.SeriesOptions{Limit: int64(limit), Layout: layout, Keep: j.loop.KeepResults, KeepLast: !j.loop.EmptyCache, EmptyCache: j.loop.EmptyCache}
	o.Settings, _ = allocator.SettingsFromEnv(j.question.Env)
	r, err := model.Family().Series(1, j.question.ChunkSize).ReplayInputs(batches, o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func pick[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

// drawJob returns the nth random job. The styles of loop take turns.
func drawJob(random *rand.Rand, n int) (j wholeJob) {
	count, longest := pick(random, 3, 8, 20, 40), 200+random.IntN(400)
	shortest := pick(random, 20, 20, longest*3/4, longest)
	for range count {
		j.lengths = append(j.lengths, shortest+random.IntN(longest-shortest+1))
	}
	j.loop = []answer.Loop{{}, {EmptyCache: true}, {MaxTokens: 1024}, {Order: answer.ShortestFirst},
		{KeepResults: 2 + random.IntN(8)}, {KeepResults: count - 1}}[n%6]
	j.question.Params = pick(random, nil, map[string]string{"stem": "float32"}, map[string]string{"stem": "float16", "convert": "gpu"})
	j.question.ChunkSize, j.question.GPU = pick(random, 0, 0, 128, 64), pick(random, "", "A100 80GB")
	j.question.Env = pick(random, nil, nil, nil, map[string]string{allocator.EnvConf: "expandable_segments:True"})
	return j
}

// An answer replays short samples of a job, with one recycle. Whole jobs must fit it too.
func TestWholeJobsFitTheirCaps(t *testing.T) { replayWholeJobs(t, 0, *wholeJobs) }

// replayWholeJobs replays the random jobs from the first up to, but without, the end.
func replayWholeJobs(t *testing.T, first, end int) {
	for n := first; n < end; n++ {
		random := rand.New(rand.NewPCG(uint64(n), 21))
		j := drawJob(random, n)
		r := j.ask(t)
		for layout := range allocator.Layout(4) {
			random.Shuffle(len(j.lengths), func(a, b int) { j.lengths[a], j.lengths[b] = j.lengths[b], j.lengths[a] })
			if r.Stream.Order == answer.ShortestFirst {
				slices.Sort(j.lengths)
			}
			if j.replay(t, r.AllocatorCap, layout).OOM {
				t.Errorf("job %d runs out of memory at %s: %+v", n, r.AllocatorCap, j)
			}
		}
	}
}

// The peaks are those of real runs of make gpu-check on an H200. A replay also counts the
// last temporary tensors of a pass among its results.
func TestKeptResultsAreNoSmallerThanOnAGPU(t *testing.T) {
	for peak, j := range map[proto.Bytes]wholeJob{
		10576 * proto.MiB: {loop: answer.Loop{KeepResults: 2}, lengths: []int{100, 150, 384}},
		9255 * proto.MiB:  {loop: answer.Loop{KeepResults: 5}, lengths: []int{200, 256, 120, 250, 180, 256}},
	} {
		if got := proto.Bytes(j.replay(t, 100*proto.GiB, 0).PeakAllocated); got < peak || got > peak*103/100 {
			t.Errorf("%v: a peak of %s, want %s or a little more", j.lengths, got, peak)
		}
	}
}

// In each job, the named batch needs more than the cap of the full batch of the longest length.
func TestLoopsCoverSmallerBatchesThatNeedMore(t *testing.T) {
	unhalved := map[string]string{"stem": "float32"}
	for _, c := range []struct {
		lengths      string
		batch, chunk int
		params       map[string]string
		worst        allocator.SeriesInput
	}{
		{"170", 41, 0, nil, allocator.SeriesInput{SeqLen: 170, Batch: 40}},
		{"133..157", 43, 0, unhalved, allocator.SeriesInput{SeqLen: 149, Batch: 43}},
		{"320,326..333", 21, 64, nil, allocator.SeriesInput{SeqLen: 320, Batch: 21}},
	} {
		lengths, _ := answer.ParseLengths(c.lengths)
		q := answer.Question{Subject: answer.Subject{Workload: workloads.ESMFold, Params: c.params, ChunkSize: c.chunk},
			Batch: c.batch, Kind: proto.QuotaAllocator}
		q.Torch = "2.11.0" // the replay below follows its tie rule; an answer for any torch can be higher
		r, err := builtIn(t).Answer(answer.Job{Question: q, Lengths: lengths, Loop: answer.Loop{EmptyCache: true}})
		if err != nil {
			t.Fatal(err)
		}
		model, _ := workloads.Open(workloads.ESMFold, c.params)
		series := model.WithDefaultRecycles().WithPadding().Family().Series(c.batch, c.chunk)
		got, err := series.ReplayInputs([]allocator.SeriesInput{{SeqLen: r.SeqLen, Batch: c.batch}, c.worst}, allocator.SeriesOptions{Limit: int64(r.AllocatorCap), EmptyCache: true})
		if err != nil || got.OOM || r.AllocatorCap > r.Stream.Alone*115/100 {
			t.Errorf("%+v: a cap of %s, out of memory: %t, %v", c, r.AllocatorCap, got.OOM, err)
		}
	}
}
