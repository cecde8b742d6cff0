package quota

import (
	"errors"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/internal/jobspec"
	"github.com/oomfleet/oomfleet/proto"
)

func TestTablesSayWhatDoesNotFit(t *testing.T) {
	var both api.QuotaComparison
	both.B.Quota, both.B.CardTotal = 2*proto.GiB, proto.GiB
	var out strings.Builder
	err := errors.Join(newScreen(&out, &request{}, both.B).writeRecommendation(), writeComparison(&out, both, false))
	if err != nil || strings.Count(out.String(), "a card with 1024 MiB usable") != 2 {
		t.Errorf("%v\n%s", err, out.String())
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
