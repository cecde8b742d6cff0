package matrix

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
)

func TestAnAllClearPassesOnlyWhereTheStandingIsKnown(t *testing.T) {
	t.Parallel()
	var allClear diff.Document
	allClear.Report.Action = diff.ActionNone
	for _, c := range []struct {
		name     string
		standing *api.Standing
		want     string
	}{
		{"files", nil, ""},
		{"trusted", &api.Standing{Trusted: true}, ""},
		{"dismissed", &api.Standing{Behind: true, Dismissed: true}, ""},
		{"behind", &api.Standing{Behind: true}, "out of date"},
		{"no answer", &api.Standing{Unknown: "the fleet did not say"}, "not everything could be checked"},
	} {
		err := actionCode(diffPlan{standing: c.standing}, []diff.Document{allClear})
		if (err != nil) != (c.want != "") {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		} else if err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %q, want %q in it", c.name, err, c.want)
		}
	}
}
