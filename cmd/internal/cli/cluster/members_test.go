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

func TestRemoveWarnsIfNoOtherMemberMayFail(t *testing.T) {
	for members, want := range map[string]string{
		"a b c":          "(2 of 2 voters would answer); add its replacement first",
		"a b c:down":     "add its replacement first",
		"a b c d:new":    "wait until",
		"a b:down c d":   "(2 of 3 voters would answer); start the coordinators that are down",
		"a c":            "(1 of 1 voter would answer)",
		"a b c d":        "",
		"a b c:down d":   "",
		"a b c:new":      "", // it makes no difference
		"a b:down c":     "", // the leader refuses
		"a b d":          "",
		"a b c d e":      "",
		"a b:down c d e": "3 of 4 voters",
	} {
		var status api.ClusterStatus
		for member := range strings.FieldsSeq(members) {
			id, state, _ := strings.Cut(member, ":")
			m := api.ClusterMember{NewMember: api.NewMember{ID: id}, Voter: state != "new"}
			if state != "down" {
				m.Role = "follower"
			}
			status.Members = append(status.Members, m)
		}
		if got := warnOfRemoval(status, "c"); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("with %s, the warning is %q, want %q", members, got, want)
		}
	}
}
