package web_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAFinishedSweepComparesItsSettings(t *testing.T) {
	n := newNode(t, false)
	plain := cell(128)
	other := cell(128)
	other.Env = map[string]string{"NOTE": "<b>"}
	n.sweep("settings", plain, other)
	n.settle(plain, 2*proto.GiB)
	if strings.Contains(n.shows("/sweeps/s1"), "The settings compared") {
		t.Error("a running sweep has a comparison")
	}
	n.settle(other, proto.GiB)
	body := n.shows("/sweeps/s1", "The settings compared", "needs least under", "50.0 % less", "baseline",
		"NOTE=&lt;b&gt;", "-1024 MiB (-50.0 %)")
	if strings.Contains(body, "NOTE=<b>") {
		t.Error("a variable's value is taken for markup")
	}
}
