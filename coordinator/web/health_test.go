package web

import (
	"errors"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

func TestHealthShowsFailures(t *testing.T) {
	views := parseViews()
	data := healthData{Members: []api.ClusterMember{{Why: "connection refused"}},
		Parts: []partHealth{judgeCluster(api.ClusterStatus{Alarm: true}), partHealth{"Queue (NATS)", good, "working"}.unless(errors.New("<timeout>"))}}
	var page strings.Builder
	if err := views["health"].Execute(&page, frame{Data: data}); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{"There is no leader": true, "copies of the registry differ": true,
		"no answer: connection refused": true, "failing</span></h2><p>&lt;timeout&gt;": true, "working": false, "good": false} {
		if strings.Contains(page.String(), text) != want {
			t.Errorf("the page has %q: %t", text, !want)
		}
	}
}

func TestHealthWarnsBeforeItFails(t *testing.T) {
	idle, sick := proto.AgentInfo{State: proto.AgentIdle}, proto.AgentInfo{State: proto.AgentQuarantined}
	for want, parts := range map[string][]partHealth{
		good:     {judgeAgents([]proto.AgentInfo{idle}), judgeCluster(api.ClusterStatus{Leader: "a", Voters: 3, Answering: 3, MayLose: 1})},
		doubtful: {judgeAgents([]proto.AgentInfo{idle, sick}), judgeCluster(api.ClusterStatus{Leader: "a", Voters: 3, Answering: 2})},
		failing:  {judgeAgents([]proto.AgentInfo{sick}), judgeAgents(nil), judgeCluster(api.ClusterStatus{Voters: 3, Answering: 1})},
	} {
		for _, p := range parts {
			if p.State != want {
				t.Errorf("%+v, want %s", p, want)
			}
		}
	}
}
