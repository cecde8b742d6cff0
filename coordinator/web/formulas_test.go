package web

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
)

func TestFormulaHasItsSumAndAPinnedCurlLine(t *testing.T) {
	peak := proto.Coefficients{Target: "process", Revision: 3, Group: proto.Group{Env: map[string]string{"A": "it's"}}}
	reserve := peak
	reserve.Target = proto.TargetReserve
	reserve.Terms = []proto.Term{{Name: "weights", Value: 1000}, {Name: "BL2", Value: 2.5001}, {Name: "context", Value: 24}}
	other := proto.Coefficients{Target: proto.TargetCap}
	got := listFormulas(httptest.NewRequest("GET", "http://fleet:7400/coefficients", nil), []proto.Coefficients{peak, other, reserve}, groupKey(peak))
	if len(got) != 2 || got[0].Sum != "1024 + 2.501·B·L²" {
		t.Fatalf("got %+v", got)
	}
	for _, want := range []string{"curl -s 'http://fleet:7400/v1/coefficients?", "env=A%3Dit%27s", "revision=3", "target=reserve"} {
		if !strings.Contains(got[0].Curl, want) {
			t.Errorf("no %q in %s", want, got[0].Curl)
		}
	}
}

func TestSimulatedBoundaryIsCalledSimulated(t *testing.T) {
	for origin, want := range map[proto.Origin]bool{proto.OriginSimulated: true, proto.OriginMeasured: false} {
		if text := basisText(quota.BasisBoundary, origin); strings.Contains(text, "simulated") != want {
			t.Errorf("%s: %s", origin, text)
		}
	}
}
