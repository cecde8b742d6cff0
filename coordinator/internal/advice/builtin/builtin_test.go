package builtin_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/builtin"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

func newAdviser(t *testing.T) quota.Adviser {
	t.Helper()
	view, err := builtin.Open()
	if err != nil {
		t.Fatal(err)
	}
	return quota.Adviser{View: view, Carried: true, Index: &quota.Index{}}
}

func question(seqLen, batch, chunk int, params ...string) answer.Question {
	q := answer.Question{Subject: answer.Subject{Workload: workloads.ESMFold, ChunkSize: chunk,
		Params: map[string]string{}}, SeqLen: seqLen, Batch: batch, Kind: proto.QuotaAllocator}
	for _, pair := range params {
		name, value, _ := strings.Cut(pair, "=")
		q.Params[name] = value
	}
	return q
}

// The boundaries are of whole real runs on an H200, from which no model was made.
func TestAnswersMatchRealRuns(t *testing.T) {
	a := newAdviser(t)
	for mib, q := range map[proto.Bytes]answer.Question{
		11014: question(384, 1, 0, "stem=float16", "convert=cpu"), 16398: question(384, 1, 0, "stem=float32"), 13614: question(384, 1, 0, "stem=float16", "convert=gpu"),
		13110: question(769, 1, 64), 12110: question(640, 1, 128), 14322: question(257, 1, 128, "stem=float32", "recycles=3"),
	} {
		r, err := a.Recommend(q)
		want := mib * proto.MiB
		isNear := max(r.Boundary-want, want-r.Boundary) <= 24*proto.MiB && r.AllocatorCap <= want/100*103
		if err != nil || !isNear || r.UpperBound {
			t.Errorf("%+v: boundary %v, cap %v, %v; want a boundary of %v", q, r.Boundary, r.AllocatorCap, err, want)
		}
		isTimed := r.ForwardSeconds > 0 && r.TimeEstimated && r.TimedOn == workloads.GPU
		if r.Reserve < r.AllocatorCap+690*proto.MiB || !isTimed {
			t.Errorf("%+v: %+v, %+v", q, r.Needs, r.Timing)
		}
	}
}

func TestNoHoles(t *testing.T) {
	a := newAdviser(t)
	for _, chunk := range []int{0, 32, 64, 128} {
		for _, size := range [][2]int{{1, 1}, {1, 500}, {33, 1}, {43, 3}, {897, 1}, {3001, 1}, {20000, 1}} {
			if r, err := a.Recommend(question(size[0], size[1], chunk, "recycles=0")); err != nil || r.UpperBound != (size[0] > 3000) {
				t.Errorf("%v in chunks of %d: upper bound %t, %v", size, chunk, r.UpperBound, err)
			}
		}
	}
	batch, err := a.FindLargest(question(100, 0, 0), 12*proto.GiB)
	isLargest := batch.Next != nil && batch.Next.Quota > 12*proto.GiB
	if err != nil || batch.Value < 16 || !isLargest {
		t.Errorf("the largest batch is %d, %v", batch.Value, err)
	}
	r, err := a.Answer(answer.Job{Question: question(1, 2, 32, "stem=float32"), Lengths: answer.Lengths{1, 17, 90}})
	if err != nil || r.Stream.StandIns != 0 || r.Boundary < 13*proto.GiB {
		t.Errorf("many inputs: %v, %+v, %v", r.Boundary, r.Stream, err)
	}
}

// In these cells, on torch 2.11, a fail band lies a GiB higher than in the run that a sweep records.
func TestCapCoversWhatTheQuestionLeavesOpen(t *testing.T) {
	otherCard := question(1301, 1, 64, "stem=float32", "recycles=1")
	otherCard.GPU = "RTX 5090"
	for _, c := range []struct {
		q    answer.Question
		vary func(workloads.Model) *workloads.Model
	}{{question(1387, 1, 128), workloads.Model.WithDefaultRecycles}, {otherCard, workloads.Model.WithSmallWorkspace}} {
		m, _ := workloads.Open(c.q.Workload, c.q.Params)
		program, _ := c.vary(*m).Family().At(c.q.SeqLen, 1, c.q.ChunkSize)
		variant, _ := program.Sweep(allocator.SweepOptions{})
		c.q.Torch = "2.11"
		r, err := newAdviser(t).Recommend(c.q)
		if need := proto.Bytes(variant.Boundary); err != nil || need < r.Boundary+proto.GiB || r.AllocatorCap < need {
			t.Errorf("length %d: boundary %v, cap %v, %v; the variant needs %v",
				c.q.SeqLen, r.Boundary, r.AllocatorCap, err, need)
		}
	}
}

func TestESMFold2CoversEveryProtein(t *testing.T) {
	a, unknown, named := newAdviser(t), question(700, 1, 64), question(700, 1, 64, "residues=F")
	unknown.Workload, named.Workload = workloads.ESMFold2, workloads.ESMFold2
	bound, err := a.Recommend(unknown)
	exact, _ := a.Recommend(named)
	isMarked := bound.UpperBound && !exact.UpperBound
	isCovered := exact.Boundary > bound.Boundary && bound.AllocatorCap >= exact.AllocatorCap
	if err != nil || !isMarked || !isCovered {
		t.Errorf("any protein: %+v, %v\nphenylalanines: %+v", bound.Amounts, err, exact.Amounts)
	}
}

// With these two settings the job reserves 142 GB of an H200 if it may, where 10.6 GB are enough.
func TestSettingsThatTakeAnyQuota(t *testing.T) {
	q := question(384, 1, 0, "stem=float16")
	q.Env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True,max_split_size_mb:128"}
	r, err := newAdviser(t).Recommend(q)
	if err != nil || r.Boundary < 10514*proto.MiB || r.Boundary > 11*proto.GiB {
		t.Fatalf("%+v, %v", r.Amounts, err)
	}
	if r.HasReason(warning.BandsUnknown) || r.NoRetry != nil {
		t.Errorf("every quota can be checked, and all of them retry: %+v", r.Amounts)
	}
	if rule := r.Article[0]; rule.Asks > r.CardTotal/10*11 {
		t.Errorf("the peak exceeds the card's %s: %+v", r.CardTotal, rule)
	}
}

func TestRefusalsNameWhatIsNotCovered(t *testing.T) {
	workspace := question(256, 1, 0)
	workspace.Env = map[string]string{"CUBLAS_WORKSPACE_CONFIG": "16:8"}
	for want, q := range map[string]answer.Question{"trunk": question(256, 1, 0, "trunk=float16"), "CUBLAS": workspace,
		"any GPU": question(1_000_000, 100_000, 0)} {
		if _, err := newAdviser(t).Recommend(q); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v; want a refusal that names %s", err, want)
		}
	}
}

func TestLongestInChunksNamesTheLengthsThatNeedMore(t *testing.T) {
	a := newAdviser(t)
	onCard := func(seqLen, chunk int) answer.Question {
		q := question(seqLen, 1, chunk)
		q.GPU = "RTX 5090"
		return q
	}
	longest, err := a.FindLargest(onCard(0, 64), 0)
	if err != nil || longest.CoversUpTo == nil {
		t.Fatalf("%+v, %v", longest, err)
	}
	needMore := 0
	for _, length := range []int{1509, 1563, 1590} { // each has a fail band two pair tensors above its neighbours' boundary
		r, err := a.Recommend(onCard(length, 64))
		if r.Reserve > longest.At.Reserve {
			needMore++
		}
		if err != nil || (r.Reserve > longest.At.Reserve && length <= *longest.CoversUpTo) {
			t.Errorf("length %d needs %s (%v); %s covers up to %d",
				length, r.Reserve, err, longest.At.Reserve, *longest.CoversUpTo)
		}
	}
	if needMore == 0 || longest.Value < 1590 || *longest.CoversUpTo < 1509 {
		t.Errorf("%d of the lengths need more than length %d, which covers up to %d", needMore, longest.Value, *longest.CoversUpTo)
	}
	if whole, err := a.FindLargest(onCard(0, 0), 0); err != nil || whole.CoversUpTo != nil {
		t.Errorf("without chunks: %v, %v", whole.CoversUpTo, err)
	}
}
