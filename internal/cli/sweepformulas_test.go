package cli

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestStatusEndsOnOneFormula(t *testing.T) {
	r := proto.Report{State: "settled"}
	for _, chunk := range []int{64, 0} {
		for _, target := range []string{"process", proto.TargetCap, proto.TargetReserve} {
			r.Coefficients = append(r.Coefficients, proto.Coefficients{Target: target, Group: proto.Group{ChunkSize: chunk}})
		}
		r.Missing = append(r.Missing, proto.MissingFormula{Targets: []string{"allocated"}, Message: "sweep more lengths"})
	}
	for range mostDomainsShown + 1 {
		r.Coefficients = append(r.Coefficients, proto.Coefficients{Target: proto.TargetReserve})
	}
	var out strings.Builder
	if err := WriteSweepFormulas(&out, r); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]int{"reserve ": mostDomainsShown, "2 more domains": 1, "process": 0, "c64": 0, "sweep more lengths": 1, "1 other group": 1} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, &out)
		}
	}
}
