package web

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestNodesByDriver(t *testing.T) {
	on := func(host, driver string) proto.AgentInfo {
		return proto.AgentInfo{Host: host, Origin: proto.OriginMeasured, Card: proto.Card{Total: 31 * proto.GiB}, Stack: proto.Stack{GPU: "RTX 5090", Driver: driver}}
	}
	groups := api.GroupAgents([]proto.AgentInfo{on("b", "570"), on("<c>", "580"), on("a", "570"), on("b", "570")})
	judged := &registry.Summary{Rollout: &proto.Rollout{Verdict: &proto.SweepVerdict{Summary: "need more: 1 cell to repeat"}}}
	views := parseViews()
	var page strings.Builder
	if err := views["nodes"].Execute(&page, frame{Data: []driverNodes{{groups[0], nil}, {groups[1], judged}}}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Driver 570</h2>\n<p>RTX 5090: 2 nodes, 3 GPUs.", "1 node, 1 GPU.", "&lt;c&gt;", "31744 MiB", "inconclusive: 1 cell"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("no %q in %s", want, &page)
		}
	}
}
