package cluster

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/storage/raftnode"
)

func statusText(status api.ClusterStatus) string {
	var out strings.Builder
	clusterReport{status, api.Health{Findings: status.Findings()}}.write(&out, false)
	return out.String()
}

func TestNoAllClearUntilEveryMemberVotes(t *testing.T) {
	for _, votes := range []bool{false, true} {
		text := statusText(api.ClusterStatus{Leader: "c", Members: []api.ClusterMember{
			{NewMember: api.NewMember{ID: "c"}, Role: "leader", Voter: true},
			{NewMember: api.NewMember{ID: "a"}, Role: "follower", Voter: votes},
		}})
		warns := strings.Contains(text, "warning: coordinator a does not vote yet")
		if warns == votes || strings.Contains(text, "nothing needs attention") != votes {
			t.Errorf("a votes: %t\n%s", votes, text)
		}
	}
}

func TestStatusOfAnEmptyJoinerNamesIt(t *testing.T) {
	text := statusText(api.ClusterStatus{Asked: "a"})
	if strings.Contains(text, "0 of 0") || !strings.Contains(text, "fleetctl cluster join a") {
		t.Error(text)
	}
}

func TestRecoverWarnsOfTheOldMajority(t *testing.T) {
	var out strings.Builder
	writeRecovered(&out, raftnode.Recovered{ID: "c", Was: []string{"a", "b", "c"}})
	if !strings.Contains(out.String(), "warning: if a and b start with their old data while c is down") {
		t.Error(out.String())
	}
}
