package registry

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestReportSaysWhyMoreRecordingsAreNeeded(t *testing.T) {
	refuse := func(c *SetProgram) {
		c.Program = ""
		c.Domains = nil
		c.Refused = "they differ"
	}
	for name, test := range map[string]struct {
		change func(*SetProgram)
		reason string
		left   int
	}{
		"a refused model": {refuse, "1 recording gave no memory model: they differ", 8},
		"a narrow model":  {func(c *SetProgram) { c.Domains[0].SeqLen[1] = 64 }, "leaves some of their sizes out", 7},
		"one size less":   {func(c *SetProgram) { c.Domains[0].SeqLen[1] = 240 }, "leaves some of their sizes out", 1},
		"a full model":    {},
	} {
		l := newLog(t)
		l.apply(sweep("s", 32, 64, 96, 128, 160, 192, 224, 240, 256))
		l.apply(take(result(l.issue(record(32))[0], proto.OutcomePass)))
		l.apply(program([]proto.Digest{"a"}, test.change))
		report, _ := l.View().Report("s")
		if test.reason == "" {
			if len(report.ExtraRuns) > 0 {
				t.Errorf("%s: %+v", name, report.ExtraRuns)
			}
			continue
		}
		if len(report.ExtraRuns) != 1 {
			t.Fatalf("%s: %+v", name, report.ExtraRuns)
		}
		extra := report.ExtraRuns[0]
		if !strings.Contains(extra.Reason, test.reason) || extra.Left != test.left || extra.Recordings != 1 {
			t.Errorf("%s: %+v", name, extra)
		}
	}
}
