package coefficients

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

func TestTheHistoryCountsTheChecksOfAllDomains(t *testing.T) {
	var formulas []proto.Coefficients
	for _, target := range []string{proto.TargetCap, proto.TargetReserve} {
		for i, above := range []float64{0.25, 0.5} {
			checked := &proto.Checked{Verdict: proto.CheckPassed, Runs: 10, RunsInDomain: 4 + 2*i, Replays: 100}
			formulas = append(formulas, proto.Coefficients{Target: target, Checked: checked, ResidualMaxRel: above})
		}
	}
	var text strings.Builder
	writeHistory(&text, []api.CoefficientRevision{{Revision: 1, Coefficients: formulas}}, false)
	if want := "10 test runs"; !strings.Contains(text.String(), want) {
		t.Errorf("want %q in:\n%s", want, &text)
	}
}

func TestTheHistoryShowsParametersAndEachGroupsNewestRevisions(t *testing.T) {
	var history []api.CoefficientRevision
	for _, recycles := range []string{"1", "3"} {
		group := proto.Group{Workload: proto.Workload{Name: "esmfold", Params: map[string]string{"recycles": recycles}}}
		for i := range newestRevisions + 2 {
			history = append(history, api.CoefficientRevision{Group: group, Revision: i + 1})
		}
	}
	var short, whole strings.Builder
	writeHistory(&short, history, false)
	writeHistory(&whole, history, true)
	text := short.String()
	if strings.Count(text, "recycles=") != newestRevisions || !strings.Contains(text, "4 older") {
		t.Errorf("without --all:\n%s", text)
	}
	if text := whole.String(); strings.Count(text, "esmfold") != len(history) || strings.Contains(text, "older") {
		t.Errorf("with --all:\n%s", text)
	}
}

func TestTheHistoryTellsKindsOfQuotaApart(t *testing.T) {
	var text strings.Builder
	history := []api.CoefficientRevision{{QuotaKind: proto.QuotaAllocator}, {QuotaKind: proto.QuotaDevice}}
	writeHistory(&text, history, false)
	if strings.Count(text.String(), "quotas)") != 1 || !strings.Contains(text.String(), "(device quotas)") {
		t.Errorf("the history is:\n%s", &text)
	}
}
