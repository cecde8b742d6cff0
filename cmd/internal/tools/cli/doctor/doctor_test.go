package doctor

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

// TestDoctorKnowsEveryKind: a kind without words would be an empty bracket.
func TestDoctorKnowsEveryKind(t *testing.T) {
	for _, kind := range []string{outcome.KindOOM, outcome.KindAtCap, outcome.KindOtherTenant, outcome.KindFreeExceedsTried, outcome.KindUnaccounted,
		outcome.KindHostSpill, outcome.KindTruncated, outcome.KindNoSize, outcome.KindAsyncBackend, outcome.KindNCCL, outcome.KindXLA, outcome.KindTF,
		outcome.KindMaybe, outcome.KindHostOOM, outcome.KindHostOOMKill, outcome.KindBogus, outcome.KindEnvFault, outcome.KindUnrecognised, outcome.KindNotOOM} {
		if kindMeanings[kind] == "" {
			t.Errorf("%s has no words", kind)
		}
	}
}
