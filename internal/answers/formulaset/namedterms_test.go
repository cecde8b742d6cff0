package formulaset

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// serveOnePhase serves a reserve whose stored fit has these activations, while its peak's own sum has 0.5*B*L.
func serveOnePhase(t *testing.T, lengths proto.Range, activations ...proto.PhaseTerm) Set {
	t.Helper()
	fit := &proto.Fit{
		Weights: 8000 * proto.MiB, MaxError: 0.001,
		Domain: proto.Domain{SeqLen: lengths, Batch: proto.Range{1, 4}},
		Phases: []proto.Phase{{Terms: append([]proto.PhaseTerm{{Bytes: 8030 * mib}}, activations...)}},
	}
	peak := withStored(t, fitAllocated(t, "1", 8000<<20), StoredFit{Fit: fit})
	return Set{peak, reserveFor("1", 500)}.WithFit(nil)
}

func TestTablesHaveTheTermsOfTheFit(t *testing.T) {
	served := serveOnePhase(t, proto.Range{100, 500},
		proto.PhaseTerm{Bytes: 55353, BatchPower: 1, LengthPower: 1}, proto.PhaseTerm{Bytes: 32, LengthPower: 2})
	want := []proto.Term{
		newTerm("weights", "bytes", 8000*mib),
		newTerm("workspaces", "bytes", 30*mib),
		newTerm("BL", "bytes/(batch*seq_len)", 55353),
		newTerm("CL2", "bytes/seq_len^2", 32),
	}
	shown := served.WithTermsOfFit()
	if !slices.Equal(shown[0].Terms, want) || !slices.Equal(shown[1].Terms, reserveFor("1", 500).Terms) {
		t.Errorf("a table has %+v and %+v", shown[0].Terms, shown[1].Terms)
	}
	if !slices.Equal(served[0].Terms, fitAllocated(t, "1", 8000<<20).Terms) {
		t.Errorf("the stored terms became %+v", served[0].Terms)
	}
}

func TestATermWithoutANameIsInTables(t *testing.T) {
	served := serveOnePhase(t, proto.Range{100, 500},
		proto.PhaseTerm{Bytes: 7, BatchPower: 1, LengthPower: 2, LengthStep: 16})
	want := newTerm("B*floor(L/16)^2", "bytes/(batch*floor(seq_len/16)^2)", 7)
	if got := served.WithTermsOfFit()[0].Terms[2]; got != want {
		t.Errorf("a table has %+v", got)
	}
}

func TestASweepOfOneLengthHasNamedTerms(t *testing.T) {
	served := serveOnePhase(t, proto.Range{200, 200}, proto.PhaseTerm{Bytes: 1000, BatchPower: 1})
	want := []proto.Term{newTerm("BL", "bytes/(batch*seq_len)", 5)}
	if got := served.WithTermsOfFit()[0].Terms[2:]; !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestOnlyLimitsAreListedAsTrusted(t *testing.T) {
	good := WithWarnings(reserveFor("1", 500), nil)
	untested := warning.List{warning.New(warning.Untested, "no run")}
	peak := proto.Coefficients{Target: targetAllocated, Checked: &proto.Checked{Verdict: proto.CheckPassed}}
	got := Set{peak, good, WithWarnings(good, untested)}.ListTrusted()
	if !slices.Equal(got, []bool{false, true, false}) {
		t.Errorf("got %v", got)
	}
}

func TestATableStatesItsErrorAgainstTheAllocatedPeak(t *testing.T) {
	served := serveOnePhase(t, proto.Range{100, 500}, proto.PhaseTerm{Bytes: mib / 2, BatchPower: 1, LengthPower: 1})
	const want = 2.0 / 8082 // the peak has 2 MiB more than the fit, which counts most at the smallest size
	if got := served.WithTermsOfFit()[0].ResidualMaxRel; got < 0.99*want || got > 1.1*want {
		t.Errorf("got %g, want %g", got, want)
	}
}
