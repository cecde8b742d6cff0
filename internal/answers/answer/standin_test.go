package answer

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
)

func TestABuiltInAnswerInPlaceOfAFleetsIsNotTrusted(t *testing.T) {
	why := wording.StandInBuiltIn("no sweep covers chunk size 32")
	r := Recommendation{}.WithWarnings(warning.List{wording.BuiltIn("H200", "580", "2.11")})
	largest := InPlaceOfFleet(Largest{At: r, Next: &r}, why)
	both := InPlaceOfFleet(SideBySide{A: r, B: r}, why)
	replicas := InPlaceOfFleet(Replicas{At: r}, why)
	all := []Recommendation{InPlaceOfFleet(r, why), largest.At, *largest.Next, both.A, both.B, replicas.At}
	for i, got := range all {
		if got.Trusted || !got.WarningList().Has(warning.BuiltIn) || got.Warnings()[0] != why.Message {
			t.Errorf("answer %d: %+v", i, got.Reasons)
		}
	}
	if !r.Trusted {
		t.Error("the built-in answer itself must stay trusted")
	}
}
