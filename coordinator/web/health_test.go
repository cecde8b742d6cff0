package web

import (
	"errors"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

func TestHealthShowsFailures(t *testing.T) {
	views, err := parseViews()
	if err != nil {
		t.Fatal(err)
	}
	data := healthData{Cluster: api.ClusterStatus{Alarm: true, Members: []api.ClusterMember{{Why: "connection refused"}}},
		Services: []serviceHealth{{"Queue (NATS)", "working", errors.New("<timeout>")}}}
	var page strings.Builder
	if err := views["health"].Execute(&page, frame{Data: data}); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{"There is no leader": true, "copies of the registry differ": true,
		"no answer: connection refused": true, "failing: &lt;timeout&gt;": true, "working": false, "voting coordinators answer": false} {
		if strings.Contains(page.String(), text) != want {
			t.Errorf("the page has %q: %t", text, !want)
		}
	}
}
