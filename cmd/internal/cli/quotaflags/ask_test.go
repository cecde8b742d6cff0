package quotaflags

import (
	"net/url"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

func TestBuiltInDataDoesNotAnswerForFleetDrivers(t *testing.T) {
	for _, c := range []struct {
		gpu, driver string
		code        answer.Code
		want        bool
	}{
		{"", "", answer.OutsideDomain, false},
		{"T4", "590.1", answer.NotCovered, false},
		{"H200", "590.1", answer.OutsideDomain, true},
		{"H200", "590.1", answer.UnknownDriver, true},
		{"", "590.1", answer.NotCovered, true},
		{"H200", "all", answer.NotCovered, true},
		{"H200", "580.1,590.1", answer.NotCovered, true},
	} {
		if asksForFleetDrivers(url.Values{"gpu": {c.gpu}, "driver": {c.driver}}, &api.Problem{Code: string(c.code)}) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func TestAFallbackNamesItsWorkloadFirstAndThenTheFleetsJobs(t *testing.T) {
	got := describeFallback("esmfold", []string{"embed", "tagger"})
	if !strings.HasPrefix(got, "This answer is about ESMFold.") || !strings.Contains(got, "has embed, tagger;") {
		t.Error(got)
	}
	if got := describeFallback("esmfold", []string{"esmfold"}); strings.Contains(got, "--workload") {
		t.Errorf("a fleet without other jobs: %s", got)
	}
}
