//go:build long

package web_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestLongestKnownIsNotToldAsLongestThatFits(t *testing.T) {
	n, _ := newFleet(t)
	fits := func(n *node, driver string) string {
		subject := url.Values{"driver": {driver}, "origin": {"simulated"}}
		return n.ask("GET", "/answer/fits?card=16&subject="+url.QueryEscape(subject.Encode()), "", nil).body
	}
	client, err := carried()
	if err != nil {
		t.Fatal(err)
	}
	client.AllowUntrusted()
	want, err := client.MaxSeqLen(t.Context(), url.Values{"card_memory": {"16GB"}})
	if err != nil {
		t.Fatal(err)
	}
	if got := fits(n, quotatest.Synthetic); !strings.Contains(got, "at least") ||
		!strings.Contains(got, "An estimate from the other drivers, which is not trusted") {
		t.Errorf("a driver without a program, beside one that has one:\n%s", got)
	}
	alone, c := newNode(t, false), quotatest.Cell(128, 1, 0)
	alone.sweep("one", c)
	alone.settle(c, 8462*proto.MiB)
	if got := fits(alone, quotatest.Driver); strings.Count(got, " residues") != 1 || !strings.Contains(got, "built-in") || !strings.Contains(got, fmt.Sprintf(`data-value="%d"`, want.Value)) {
		t.Errorf("a driver without a program, where %d were measured to fit:\n%s", want.Value, got)
	}
	if got := fits(n, quotatest.Driver); !strings.Contains(got, "The next length needs") || strings.Contains(got, "at least") || strings.Contains(got, "built-in measurements") ||
		!strings.Contains(got, "chunks of 128 (from the built-in data)") {
		t.Errorf("a driver whose program fills the card:\n%s", got)
	}
}
