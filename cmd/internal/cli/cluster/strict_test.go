package cluster

import (
	"bytes"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

// TestClusterInWords: what the silent ones cost, and a leader of before is none.
func TestClusterInWords(t *testing.T) {
	members := func(roles ...string) (out []api.ClusterMember) {
		for i, role := range roles {
			m := api.ClusterMember{NewMember: api.NewMember{ID: string(rune('a' + i))}, Voter: true}
			if m.Role = role; role == "" {
				m.Why = "connection refused"
			}
			out = append(out, m)
		}
		return out
	}
	for says, s := range map[string]api.ClusterStatus{
		"\na leads; 3 of 3 voters answer, 1 more can fail without losing quorum\n":                                                                                    {Leader: "a", Voters: 3, Answering: 3, MayLose: 1, Members: members("leader", "follower", "follower")},
		"a was the leader and is unreachable; 2 of 3 voters answer, 0 more can fail without losing quorum\nwarning: coordinator a is unreachable: connection refused": {Leader: "a", Voters: 3, Answering: 2, Members: members("", "follower", "follower")},
		"no leader; 1 of 3 voters answer, so there is no quorum":                                                                                                      {Voters: 3, Answering: 1, Members: members("", "", "candidate")},
		"Start 1 more": {Voters: 3, Answering: 1, Members: members("", "", "candidate")},
	} {
		if s.Leader == "a" && s.MayLose > 0 {
			s.Members[1].Trouble, says = "its disk is full", says+"failing: coordinator b needs help: its disk is full\n"
		}
		var out bytes.Buffer
		writeCluster(&out, s, false)
		writeFindings(&out, api.Health{Findings: s.Findings()}, false)
		if !strings.Contains(out.String(), says) {
			t.Errorf("%s\nlacks %q", out.String(), says)
		}
	}
}

func TestOneCoordinatorHasNoFailover(t *testing.T) {
	if got := answerText(api.ClusterStatus{Voters: 1, Answering: 1}); got != "one coordinator, with no failover" {
		t.Error(got)
	}
}
