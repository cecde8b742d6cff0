package web_test

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/measured"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
)

// carried asks the measurements that come with the program.
func carried() (*api.Client, error) {
	view, err := measured.Open(sim.ProgramText())
	if err != nil {
		return nil, err
	}
	return api.NewCarriedClient(view, onlyPrograms{})
}

type onlyPrograms struct{ api.Traces }

func (onlyPrograms) GetProgram(context.Context, proto.Digest) ([]byte, error) {
	return sim.ProgramText(), nil
}

func TestLongestKnownIsNotToldAsLongestThatFits(t *testing.T) {
	n, _ := newFleet(t)
	fits := func(driver string) string {
		subject := url.Values{"driver": {driver}, "origin": {"simulated"}}
		return n.ask("GET", "/answer/fits?card=16&subject="+url.QueryEscape(subject.Encode()), "", nil).body
	}
	client, err := carried()
	if err != nil {
		t.Fatal(err)
	}
	want, err := client.MaxSeqLen(t.Context(), url.Values{"quota_bytes": {"16GiB"}, "quota_kind": {"device"}})
	if err != nil {
		t.Fatal(err)
	}
	if got := fits(quotatest.Driver + "-synthetic"); !strings.Contains(got, "at least 384 residues") || !strings.Contains(got, fmt.Sprintf(`data-carried="%d"`, want.Value)) {
		t.Errorf("a driver without a program, where %d were measured to fit:\n%s", want.Value, got)
	}
	if got := fits(quotatest.Driver); !strings.Contains(got, "One more needs") || strings.Contains(got, "at least") || strings.Contains(got, "data-carried") {
		t.Errorf("a driver whose program fills the card:\n%s", got)
	}
}

func TestSimulatedNumbersAreMarked(t *testing.T) {
	n, _ := newFleet(t)
	for _, path := range []string{"/", "/compare", "/coefficients"} {
		if !strings.Contains(n.ask("GET", path, "", nil).body, "Simulated: these numbers") {
			t.Errorf("%s does not say that its numbers are simulated", path)
		}
	}
}
