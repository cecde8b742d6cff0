package production

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func measured(warnings ...warning.Warning) answer.Recommendation {
	var r answer.Recommendation
	r.Origin = proto.OriginMeasured
	return r.WithWarnings(warnings)
}

func piece(target string, origin proto.Origin, warnings ...warning.Warning) []proto.Coefficients {
	return []proto.Coefficients{{Target: target, Origin: origin, Reasons: warning.List(warnings).Reasons()}}
}

func TestOnlyNotesPassAndNoSimulation(t *testing.T) {
	for _, definition := range warning.Definitions() {
		w := warning.New(definition.Code, "the reason")
		isSafe := w.IsNote() && w.Code != warning.Simulated
		for name, refusal := range map[string]*Refusal{
			"a quota":        CheckQuotas(measured(w)),
			"a piece":        CheckFormulas(piece(proto.TargetCap, proto.OriginMeasured, w), nil),
			"a whole answer": CheckFormulas(piece(proto.TargetCap, proto.OriginMeasured), warning.List{w}),
		} {
			switch {
			case (refusal == nil) != isSafe:
				t.Errorf("%s with the reason %s gives %v", name, w.Code, refusal)
			case isSafe:
			case !strings.HasSuffix(refusal.Error(), ": the reason"), refusal.IsStale != (w.Code == warning.Stale):
				t.Errorf("%s with the reason %s is refused as %+v", name, w.Code, *refusal)
			}
		}
	}
}

func TestTrustedAnswersThatNoFleetMeasuredAreRefused(t *testing.T) {
	builtIn := measured()
	builtIn.Carried = true
	imported := measured()
	imported.Origin = proto.OriginImported
	for want, refusal := range map[string]*Refusal{
		"built-in":        CheckQuotas(answer.Replicas{At: builtIn}),
		"it is imported":  CheckQuotas(answer.SideBySide{A: measured(), B: imported}),
		"it is simulated": CheckFormulas(piece(proto.TargetReserve, proto.OriginSimulated), nil),
		"safety margin":   CheckFormulas(piece("allocated", proto.OriginMeasured), nil),
	} {
		if refusal == nil || !strings.Contains(refusal.Error(), want) {
			t.Errorf("got %v, want %q in it", refusal, want)
		}
	}
}

func TestTheSizeThatDoesNotFitNeedsNoTrust(t *testing.T) {
	next := measured(warning.New(warning.BeyondSweep, "too long"))
	if refusal := CheckQuotas(answer.Largest{At: measured(), Next: &next}); refusal != nil {
		t.Error(refusal)
	}
}

func TestARefusalNamesTheGravestReasonsAndCountsTheRest(t *testing.T) {
	var warnings warning.List
	for i := range 6 {
		warnings = append(warnings, warning.New(warning.Untested, fmt.Sprint(i)))
	}
	warnings = append(warnings, warning.New(warning.TooLow, "too low"))
	const want = "the answer is not safe for production: too low; 0; 1; 2; 3; and 2 more reasons"
	if got := CheckFormulas(nil, warnings).Error(); got != want {
		t.Errorf("got %q", got)
	}
}

func TestARefusalOfSomePiecesNamesOne(t *testing.T) {
	untested := piece(proto.TargetCap, proto.OriginMeasured, warning.New(warning.Untested, "no run"))
	untested[0].Group.Workload.Name = "job"
	untested[0].Domain = proto.Domain{SeqLen: proto.Range{10, 20}, Batch: proto.Range{1, 1}}
	if got := CheckFormulas(untested, nil).Advice; got != "" {
		t.Errorf("no piece is safe, but the advice is %q", got)
	}
	got := CheckFormulas(append(piece(proto.TargetCap, proto.OriginMeasured), untested...), nil).Error()
	if !strings.Contains(got, "no run; this concerns 1 of 2 pieces, such as that of job for lengths 10 to 20") {
		t.Errorf("got %q", got)
	}
}

func TestAVerdictIsJudgedLikeAQuota(t *testing.T) {
	const verdict = "it needs 9 GiB"
	doubt := warning.New(warning.Stale, "it is old")
	on := func(provenance answer.Provenance) error { return provenance.Refusef(answer.NothingFits, verdict) }
	for want, err := range map[string]error{
		"it is simulated":   on(answer.Provenance{Origin: proto.OriginSimulated}),
		"it is imported":    answer.Provenance{Origin: proto.OriginImported}.Refusef(answer.OutsideDomain, verdict),
		"from the built-in": on(answer.Provenance{Origin: proto.OriginMeasured, IsBuiltIn: true}),
		"does not say":      answer.Refusef(answer.NothingFits, verdict),

		"it is old; by that answer the job does not fit": on(answer.ProvenanceOf(measured(doubt))),
	} {
		refusal := CheckVerdict(err)
		if refusal == nil || !strings.Contains(refusal.Error(), want) || strings.Contains(refusal.Error(), verdict) {
			t.Errorf("got %v, want %q", refusal, want)
		}
	}
	for _, err := range []error{on(answer.ProvenanceOf(measured())), answer.Refusef(answer.NotCovered, "no sweep")} {
		if refusal := CheckVerdict(err); refusal != nil {
			t.Errorf("%v becomes %v", err, refusal)
		}
	}
}
