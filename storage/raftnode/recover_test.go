package raftnode

import (
	"os"
	"testing"
	"time"
)

// The survivor has missed writes, whose indexes and revision numbers somebody may have pinned.
func TestRecoverGoesOnBeyondWhatTheLostMembersGaveOut(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, configs(t, t.TempDir(), t.TempDir(), t.TempDir()), nil)
	l := leader(t, nodes...)
	propose(t, l, sweep("kept", 3))
	survivor := others(nodes, l)[0]
	caughtUp(t, survivor, l)
	before := survivor.View()
	closeNode(t, survivor)
	propose(t, l, sweep("lost", 3))
	lostIndex := l.View().AppliedIndex
	for _, n := range others(nodes, survivor) {
		closeNode(t, n)
	}

	cfg := survivor.cfg
	cfg.Listener = nil
	began := time.Now()
	done, err := Recover(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(done.Copy) }) //nolint:errcheck // it is temporary
	alone := open(t, cfg)
	ready(t, leader(t, alone))

	view := alone.View()
	if view.Content() != before.Content() {
		t.Errorf("the content has changed, and the sweeps are %v", view.Sweeps)
	}
	if view.AppliedIndex <= lostIndex {
		t.Errorf("index %d was lost, but the log goes on from %d", lostIndex, view.AppliedIndex)
	}
	if !view.Restores.HasLost(lostIndex) || view.Restores.HasLost(before.AppliedIndex) {
		t.Errorf("%d was kept and %d lost, but the gap is %v", before.AppliedIndex, lostIndex, view.Restores.Lost)
	}
	if view.Restores.Floor < int(began.Unix()) {
		t.Errorf("revision numbers go on from %d", view.Restores.Floor)
	}
}
