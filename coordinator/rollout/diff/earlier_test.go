package diff

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAnEarlierReportSaysSoAndGivesNoAllClear(t *testing.T) {
	same := Size{Boundary: proto.GiB, Cap: proto.GiB, Reserve: 2 * proto.GiB}
	higher := same
	higher.Reserve += proto.GiB
	for _, after := range []Size{same, higher} {
		for _, found := range []findings{{pairs: 1}, {pairs: 1, noisy: true}, {pairs: 1, shorter: "it is shorter"}} {
			r := Report{Limits: []Limit{decide("L1 B1", same, after, proto.QuotaAllocator)}}
			r.conclude(found)
			if hasAdvice := len(r.adviseOnSlurm()) > 0; hasAdvice != (after == higher) {
				t.Errorf("%s: the advice on Slurm is %q", r.Conclusion, r.adviseOnSlurm())
			}
			action := r.Action
			r.MarkEarlier()
			text := strings.ToLower(r.Conclusion)
			givesAllClear := strings.Contains(text, "nothing to do") || strings.Contains(text, "can stay")
			if givesAllClear || !strings.HasPrefix(text, "this report is on an earlier change") || r.Action != action {
				t.Errorf("%s: %s", r.Action, r.Conclusion)
			}
		}
	}
}
