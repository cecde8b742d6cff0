package fitting

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestCoverLosses(t *testing.T) {
	const mib = proto.MiB
	for name, c := range map[string]struct {
		losses []stepsLoss
		want   proto.StepsMargin
	}{
		"nothing is lost": {[]stepsLoss{{100 * mib, 0}, {900 * mib, 0}}, proto.StepsMargin{}},
		"one size loses most": {
			[]stepsLoss{{100 * mib, 10 * mib}, {200 * mib, 20 * mib}, {800 * mib, 400 * mib}},
			proto.StepsMargin{Share: 0.5},
		},
		"a small size loses a whole segment": {
			[]stepsLoss{{8 * mib, 22 * mib}, {408 * mib, 100 * mib}, {1008 * mib, 272 * mib}},
			proto.StepsMargin{Fixed: 20 * mib, Share: 0.25},
		},
	} {
		if got := coverLosses(c.losses); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
