package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
)

// TestBothNumbers: every kind of question is told what the run takes of the card
// and the allocator's cap within that. A run held to the cap passes, and the card
// holds its context too.
func TestBothNumbers(t *testing.T) {
	w := quotatest.New(t, traces)
	_, meta := w.Events(384, 1, 0)
	outside, _ := meta.OutsideAllocator()
	for name, kind := range map[string]func(*answer.Question){"allocator": func(*answer.Question) {},
		"process": process, "device": device} {
		r, err := adviser(w).Recommend(question(384, 1, kind))
		if err != nil {
			t.Fatal(err)
		}
		if !replay(t, w, question(384, 1), r.AllocatorCap) {
			t.Errorf("%s: the run fails under the cap of %s", name, r.AllocatorCap)
		}
		if beside := r.Reserve - r.AllocatorCap; beside < outside || beside > outside+20*proto.MiB {
			t.Errorf("%s: %s of the card leave %s beside the cap of %s, and the run held %s there",
				name, r.Reserve, beside, r.AllocatorCap, outside)
		}
	}
}
