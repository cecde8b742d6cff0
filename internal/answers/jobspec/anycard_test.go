package jobspec

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

func answerOn(card string, capMiB, reserveMiB, totalMiB proto.Bytes) (r answer.Recommendation) {
	r.GPU = card
	r.QuotaKind = proto.QuotaAllocator
	r.Quota = capMiB * proto.MiB
	r.Reserve = reserveMiB * proto.MiB
	r.CardTotal = totalMiB * proto.MiB
	return r
}

func TestJobOnAnyOfSeveralCardsGetsBytesThatHoldOnEach(t *testing.T) {
	small := answerOn("NVIDIA L4", 1024, 1300, 22000)
	large := answerOn("NVIDIA H200", 1000, 1700, 140000)
	options := Options{Format: Kubernetes, Torch: "2.11", Reporting: &Reporting{}}
	for _, answers := range [][]answer.Recommendation{{small, large}, {large, small}} {
		spec, err := EnforceOnEach(answers, options, true)
		if err != nil || spec.Reserve != 1724 || spec.CardMiB != 22000 {
			t.Errorf("%v: %+v", err, spec)
		}
		vars := fmt.Sprint(spec.Vars)
		for _, want := range []string{"OOMFLEET_CAP_BYTES 1073741824", `"model":"L4"`, `"model":"H200"`} {
			if !strings.Contains(vars, want) || strings.Contains(vars, "fraction") {
				t.Errorf("want %s and no fraction in %s", want, vars)
			}
		}
		if _, err := EnforceOnEach(answers, options, false); !errors.Is(err, ErrSeveralCards) {
			t.Errorf("without the hook: %v", err)
		}
	}
	tooSmall := answerOn("NVIDIA T4", 1000, 1200, 1500)
	if _, err := EnforceOnEach([]answer.Recommendation{large, tooSmall}, options, true); err == nil {
		t.Error("a reserve that one of the cards cannot hold was accepted")
	}
}
