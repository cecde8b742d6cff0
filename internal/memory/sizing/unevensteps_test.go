package sizing

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestBoundUnevenSteps(t *testing.T) {
	const mib = proto.MiB
	for name, c := range map[string]struct {
		largest      proto.Bytes
		isExpandable bool
		want         proto.Bytes
	}{
		"many tensors of middle size": {100 * mib, false, 1000 * mib},
		"a few huge ones":             {1200 * mib, false, 2400 * mib},
		"a single one":                {2900 * mib, false, 3000 * mib},
		"expandable segments":         {1200 * mib, true, 300 * mib},
	} {
		if got := BoundUnevenSteps(3000*mib, c.largest, c.isExpandable); got.RoundUp(mib) != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
