package variant

import (
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func TestTrueFindsTheSpellingThatWasSwept(t *testing.T) {
	for _, c := range []struct{ asked, swept, want string }{
		{"true", "False True", "True"},
		{"False", "false true", "false"},
		{"true", "True true", "true"},
		{"true", "True TRUE", "true"},
		{"true", "False 1", "true"},
		{"Half", "half", "Half"},
	} {
		swept := lists.Map(strings.Fields(c.swept), func(value string) proto.Workload {
			return proto.Workload{Params: map[string]string{"amp": value}}
		})
		if got := SpellAsSwept(map[string]string{"amp": c.asked}, slices.Values(swept))["amp"]; got != c.want {
			t.Errorf("%s among %s: got %s, want %s", c.asked, c.swept, got, c.want)
		}
	}
}
