package quota

import (
	"io"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func newScreenOn(w io.Writer, r api.Recommendation) *screen {
	a := app{&cli.App{Streams: cli.Streams{Out: w}}}
	return a.newScreen(&request{}, r)
}

func TestTablesSayWhatDoesNotFit(t *testing.T) {
	var r api.Recommendation
	r.Quota = 2 * proto.GiB
	r.CardTotal = proto.GiB
	var out strings.Builder
	if newScreenOn(&out, r).writeRecommendation() == nil {
		t.Error("an answer that is not trusted ends with the exit code 0")
	}
	if strings.Count(out.String(), "a card with 1024 MiB usable") != 1 {
		t.Error(out.String())
	}
}

func TestAJobThatLacksOnlyItsMarginIsNotCalledTooLarge(t *testing.T) {
	var r api.Recommendation
	r.Basis = "boundary"
	r.QuotaKind = proto.QuotaAllocator
	r.Boundary = 9 * proto.GiB
	r.Outside = proto.GiB
	r.Reserve = 11 * proto.GiB
	for total, want := range map[proto.Bytes]string{10*proto.GiB - 1: "NO: it is too large", 10 * proto.GiB: "NO: its boundary fits"} {
		if r.CardTotal = total; !strings.HasPrefix(describeFit(r), want) {
			t.Errorf("on %s: %q, want %q", total, describeFit(r), want)
		}
	}
}

func TestTheBoundaryOfAVaryingJobIsNotSaidToAlwaysFit(t *testing.T) {
	for _, code := range []warning.Code{warning.HighRun, warning.Noisy, warning.VariesWidely} {
		alwaysFits := code == warning.HighRun
		var r api.Recommendation
		r.QuotaKind = proto.QuotaAllocator
		r.Reasons = []proto.Reason{warning.New(code, "why").Reason}
		var out strings.Builder
		newScreenOn(&out, r).writeBoundary()
		if strings.Contains(out.String(), "always fits") != alwaysFits {
			t.Errorf("with %s: %s", code, out.String())
		}
	}
}

func TestShardsAreBounded(t *testing.T) {
	for shards, ok := range map[int]bool{0: true, 1: true, jobspec.MaxShards: true, -1: false, jobspec.MaxShards + 1: false, 1 << 62: false} {
		f := formFlags{Options: jobspec.Options{Format: jobspec.Slurm, Shards: shards}}
		if err := f.check(&quotaflags.Question{}, false); (err == nil) != ok {
			t.Errorf("%d: %v", shards, err)
		}
	}
}

func TestSuggestedPlanIsForTheSameJob(t *testing.T) {
	var q request
	q.inputs.File, q.inputs.Content.Total = "in.fasta", 2
	q.Workload, q.GPU, q.Params = "esmfold", "T4", []string{"stem=float32", "convert=cpu", "recycles=8"}
	if got := q.suggestPlan(); !strings.HasSuffix(got, "plan in.fasta --gpu T4 --param stem=float32 --param recycles=8") {
		t.Error(got)
	}
	if q.Workload = "esmfold2"; q.suggestPlan() != "" {
		t.Error(q.suggestPlan())
	}
}

func TestAnswersNameTheGPUsThatTheyDoNotCover(t *testing.T) {
	r := api.Recommendation{}.WithWarnings(warning.List{
		warning.New(warning.NotCovered, "gpu-04\x1b[2K needs more"), warning.New(warning.OutOfDate, "old results"),
	})
	var out strings.Builder
	if newScreenOn(&out, r).writeRecommendation() == nil {
		t.Error("an answer that is not trusted ends with the exit code 0")
	}
	if strings.Count(out.String(), `gpu-04\x1b[2K needs more`) != 1 || strings.Count(out.String(), "old results") != 1 {
		t.Error(out.String())
	}
}
