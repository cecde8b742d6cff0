package quota_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/tools/runtable"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// recommendFromRuns imports rows of a length and a peak in GiB, and asks for length 600.
func recommendFromRuns(t *testing.T, rows string) answer.Recommendation {
	t.Helper()
	table, err := runtable.Read([]byte("tokens,peak_reserved_gib\n"+rows), runtable.Options{Workload: "w"})
	if err != nil {
		t.Fatal(err)
	}
	models, err := table.SplitGroups()[0].Fit()
	if err != nil {
		t.Fatal(err)
	}
	set := &registry.CoefficientSet{Key: registry.KeyOf(models[0]), Models: models}
	view := registry.View{Coefficients: map[registry.GroupKey]*registry.CoefficientSet{set.Key: set}}
	r, err := quota.Adviser{View: view}.Recommend(answer.Question{
		Subject: answer.Subject{Workload: "w"},
		SeqLen:  600,
		Batch:   1,
		Kind:    proto.QuotaAllocator,
		Origin:  proto.OriginImported,
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestImportedRunsOfAModelThatPads(t *testing.T) {
	r := recommendFromRuns(t, "50,10.47\n100,10.46\n200,10.51\n300,11.45\n500,12.70\n750,15.95\n1000,20.23\n")
	if r.Quota < 16333*proto.MiB {
		t.Errorf("the runs grow in steps, but %s is less than the next one took", r.Quota)
	}
	r = recommendFromRuns(t, "256,10.51\n384,11.45\n512,12.70\n768,15.95\n1024,20.23\n")
	if notes := fmt.Sprint(r.Messages()); !strings.Contains(notes, "ask for length 768") {
		t.Errorf("runs at the steps alone cannot show them, but the notes are %s", notes)
	}
}
