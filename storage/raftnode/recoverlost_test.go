package raftnode

import (
	"fmt"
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
	if _, err := Recover(w.writer.cfg); err != nil {
		t.Errorf("the member that has the data: %v", err)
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
