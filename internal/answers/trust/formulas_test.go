package trust

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func capOn(gpu string, origin proto.Origin, codes ...warning.Code) proto.Coefficients {
	piece := proto.Coefficients{Group: proto.Group{GPU: gpu}, Target: proto.TargetCap, Origin: origin}
	return formulaset.WithWarnings(piece, listWarnings(codes...))
}

func nameGPUs(pieces []proto.Coefficients) string {
	return strings.Join(lists.Map(pieces, func(c proto.Coefficients) string { return c.Group.GPU }), " ")
}

func TestAListLeavesOutWhatIsNotTrusted(t *testing.T) {
	type pieces = []proto.Coefficients
	good := capOn("H200", proto.OriginMeasured)
	untested := capOn("H200", proto.OriginMeasured, warning.Untested)
	tooLow := capOn("H200", proto.OriginMeasured, warning.TooLow)
	otherGPU := capOn("A100", proto.OriginMeasured, warning.OutOfDate)
	simulated := capOn("L4", proto.OriginSimulated, warning.Simulated)
	imported := capOn("T4", proto.OriginImported, warning.Untested)
	peak := proto.Coefficients{Group: proto.Group{GPU: "peak"}, Target: "allocated", Origin: proto.OriginSimulated}
	const refused = "refused"
	for name, test := range map[string]struct {
		query  string
		pieces pieces
		// inList and forOneJob are the GPUs of the pieces that are kept.
		inList, forOneJob string
		untrusted         string
	}{
		"a piece of a formula":    {"", pieces{good, untested}, "H200", "H200", "H200"},
		"another GPU's formula":   {"", pieces{good, otherGPU}, "H200", refused, "A100"},
		"every cap":               {"", pieces{peak, untested}, refused, refused, "H200"},
		"a pin that is too low":   {"", pieces{good, tooLow}, refused, refused, "H200"},
		"only peaks":              {"", pieces{peak}, "peak", "peak", ""},
		"nothing":                 {"", nil, "", "", ""},
		"a simulation beside":     {"", pieces{good, simulated}, "H200", "H200", ""},
		"only a simulation":       {"allow_untrusted=true", pieces{peak, simulated}, refused, refused, ""},
		"a simulation by name":    {"origin=simulated", pieces{simulated}, "L4", "L4", ""},
		"an import beside":        {"", pieces{good, imported}, "H200", "H200", "T4"},
		"only an import":          {"", pieces{imported}, refused, refused, "T4"},
		"an import by name":       {"origin=imported", pieces{imported}, "T4", "T4", ""},
		"estimates are asked for": {"allow_untrusted=true", pieces{tooLow, otherGPU}, "H200 A100", "H200 A100", ""},
		"production":              {"production=true", pieces{good, untested}, refused, refused, ""},
		"a peak for production":   {"production=true", pieces{good, peak}, refused, refused, ""},
	} {
		for isForOneJob, want := range map[bool]string{false: test.inList, true: test.forOneJob} {
			sorted, refusal := policyOf(t, test.query).SortFormulas(test.pieces, isForOneJob)
			got := nameGPUs(sorted.Kept)
			if refusal != nil {
				got = refused
			}
			if got != want || nameGPUs(sorted.Untrusted) != test.untrusted {
				t.Errorf("%s, for one job %t: got %q without %q", name, isForOneJob, got, nameGPUs(sorted.Untrusted))
			}
		}
	}
}

func TestARefusalOfSomePiecesForProductionNamesOne(t *testing.T) {
	untested := capOn("H200", proto.OriginMeasured, warning.Untested)
	untested.Group.Workload.Name = "job"
	untested.Domain = proto.Domain{SeqLen: proto.Range{10, 20}, Batch: proto.Range{1, 1}}
	policy := Policy{Production: true}
	if _, refusal := policy.SortFormulas([]proto.Coefficients{untested}, false); refusal.advice != "" {
		t.Errorf("no piece is safe, but the advice is %q", refusal.advice)
	}
	_, refusal := policy.SortFormulas([]proto.Coefficients{capOn("H200", proto.OriginMeasured), untested}, false)
	if !strings.Contains(refusal.Error(), "untested; this concerns 1 of 2 pieces, such as that of job for lengths 10") {
		t.Errorf("got %v", refusal)
	}
}
