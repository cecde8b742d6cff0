package raftnode

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRecoverRefusesAMemberThatHasLostItsLog(t *testing.T) {
	t.Parallel()
	w := writeWithBareMajority(t)
	emptyFolder(t, w.victim)
	w.stop(w.writer)
	w.start(w.victim)
	w.await("the emptied member waits", func() bool {
		return strings.Contains(w.victim.node.Load().Stats().Trouble, "cluster recover")
	})
	w.stop(w.victim)
	for range 2 { // the first try must not erase what the member knows of its loss
		done, err := Recover(w.victim.cfg)
		if !strings.Contains(fmt.Sprint(err), "has lost its raft log") {
			t.Fatalf("got %+v, %v; want a refusal", done, err)
		}
	}
	w.writer.cfg.Servers = []Server{w.writer.cfg.own()} // the proxies of stopped members still listen
	if _, err := Recover(w.writer.cfg); err != nil {
		t.Errorf("the member that has the data: %v", err)
	}
}

func TestRecoverAsksTheOthers(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, configs(t, t.TempDir(), t.TempDir(), t.TempDir()), nil)
	newer := leader(t, nodes...)
	stale := others(nodes, newer)[0]
	lost := others(nodes, newer)[1]
	propose(t, newer, sweep("early", 1))
	caughtUp(t, stale, newer)
	closeNode(t, stale)
	propose(t, newer, sweep("late", 1))
	wantRefusal := func(words string) {
		t.Helper()
		done, err := Recover(stale.cfg)
		if !strings.Contains(fmt.Sprint(err), words) {
			t.Fatalf("got %+v, %v; want a refusal with %q", done, err, words)
		}
	}
	wantRefusal("still has a leader")

	closeNode(t, lost)
	until(t, "the last one knows of no leader", func() bool { return newer.LeaderID() == "" })
	wantRefusal("coordinator " + newer.cfg.ID + " has a newer raft log")

	closeNode(t, newer)
	mute, err := net.Listen("tcp", newer.cfg.own().RaftAddr)
	if err != nil {
		t.Fatal(err)
	}
	wantRefusal("does not say how far its log goes")

	if err := mute.Close(); err != nil {
		t.Fatal(err)
	}
	done, err := Recover(newer.cfg)
	if err != nil || len(done.Unreachable) != 2 {
		t.Errorf("got %+v, %v; want two unreachable members", done, err)
	}
}

func TestRecoverSaysWhatToDoWithoutData(t *testing.T) {
	t.Parallel()
	empty := t.TempDir()
	for _, cfg := range configs(t, empty, filepath.Join(t.TempDir(), "missing")) {
		_, err := Recover(cfg)
		if text := fmt.Sprint(err); !strings.Contains(text, cfg.DataDir) || !strings.Contains(text, recoverElsewhere) {
			t.Errorf("recovering %s gives: %v", cfg.DataDir, err)
		}
	}
	if left, _ := os.ReadDir(empty); len(left) > 0 {
		t.Errorf("the refusal has left %v", left)
	}
}
