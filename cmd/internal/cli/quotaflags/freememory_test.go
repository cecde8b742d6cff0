package quotaflags

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

func TestWarningOfFreeMemory(t *testing.T) {
	const mib = proto.MiB
	besideDesktop := cardReading{probe.Identity{GPU: "NVIDIA GeForce RTX 5090", Total: 32607 * mib}, new(30920 * mib)}
	for name, c := range map[string]struct {
		local          cardReading
		named          string
		limit, reserve proto.Bytes
		want           string
	}{
		"the reserve fits": {besideDesktop, "", 30000 * mib, 30920 * mib, ""},
		"it does not": {besideDesktop, "RTX 5090", 31200 * mib, 31972 * mib,
			"needs 31972 MiB, and NVIDIA GeForce RTX 5090 has only 30920 MiB free"},
		"only the cap fits": {besideDesktop, "", 30900 * mib, 0, "a CUDA context take about 31630 MiB"},
		"too large for it":  {besideDesktop, "", 40000 * mib, 0, "more than all of NVIDIA GeForce RTX 5090"},
		"another card":      {besideDesktop, "H200", 31200 * mib, 31972 * mib, ""},
		"no card":           {cardReading{}, "", 31200 * mib, 31972 * mib, ""},
	} {
		q := Question{Subject: Subject{GPU: c.named}, cardReading: &c.local}
		got := q.WarnOfFreeMemory(c.limit, c.reserve)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
