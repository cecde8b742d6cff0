package health

import (
	"context"
	"strings"
	"testing"
)

func TestACheckThatPanicsIsAFinding(t *testing.T) {
	var m Monitor
	m.Add(func(context.Context) Report { panic("no such pool") })
	m.Add(func(context.Context) Report { return Report{Findings: MissingTraces(1)} })
	found := m.Report(t.Context()).Findings
	if len(found) != 2 || found[0].Kind != TaskPanicked || !strings.Contains(found[0].Message, "no such pool") {
		t.Errorf("the findings are %+v", found)
	}
}
