package raftnode

import "testing"

func TestMemberThatWasDownLearnsOfItsRemoval(t *testing.T) {
	t.Parallel()
	nodes, _ := hastyThree(t)
	l := leader(t, nodes...)
	rest := others(nodes, l)
	closeNode(t, rest[0])
	if err := l.Remove(patient(t), rest[0].cfg.ID); err != nil {
		t.Fatal(err)
	}
	back := open(t, rest[0].cfg)
	until(t, "it knows that it was removed", back.WasRemoved)
	if l.WasRemoved() || rest[1].WasRemoved() {
		t.Error("a member takes itself for removed")
	}
}

func TestOnlyCurrentMembersSayWhoIsLeftOut(t *testing.T) {
	without := nodeStatus{Leader: "a", Applied: 9, Members: []string{"a", "c"}}
	with := nodeStatus{Leader: "a", Applied: 9, Members: []string{"a", "b", "c"}}
	for name, tt := range map[string]struct {
		answers []nodeStatus
		want    bool
	}{
		"one goes on without it": {[]nodeStatus{without, {}}, true},
		"nobody answers":         {[]nodeStatus{{}, {}}, false},
		"another counts it":      {[]nodeStatus{without, with}, false},
		"one is behind":          {[]nodeStatus{{Leader: "a", Applied: 3, Members: without.Members}}, false},
		"one has no leader":      {[]nodeStatus{{Applied: 9, Members: without.Members}}, false},
		"one names no members":   {[]nodeStatus{{Leader: "a", Applied: 9}}, false},
	} {
		if got := allLeaveOut(tt.answers, "b", 5); got != tt.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
