package measure

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/job/measure"
	"github.com/oomfleet/oomfleet/proto"
)

func TestDryRunSaysNoOnlyBeyondItsError(t *testing.T) {
	for _, c := range []struct {
		boundary, tensors proto.Bytes // in MiB, on a card with room for 10,000
		convolutions      bool
		want              string
	}{
		{10000, 9000, false, "barely:"},
		{10002, 9000, false, "NO:"},
		{10400, 9000, true, "unknown:"},
		{10400, 10100, true, "NO:"},
		{10600, 9000, true, "NO:"},
	} {
		s := screen{Measurement: &measure.Measurement{Virtual: true}, first: &measure.Need{}}
		s.first.Result.OptionalWorkspaces, s.first.Profile.Bytes = c.convolutions, c.tensors*proto.MiB
		var r answer.Recommendation
		r.Survive, r.Outside, r.CardTotal = c.boundary*proto.MiB, 500*proto.MiB, 10500*proto.MiB
		r.Card = r.Survive + r.Outside + 100*proto.MiB
		if got := s.describeFit(r); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
