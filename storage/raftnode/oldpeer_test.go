package raftnode

import (
	"errors"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// Fault: a coordinator from before the last release is still running. Then: the new ones say so and write nothing
// until it is stopped, and no further one starts.
func TestNothingIsWrittenBesideACoordinatorThatIsTooOld(t *testing.T) {
	t.Parallel()
	const advice = "coordinator n3 runs a release older than 0.15.0"
	cfgs := configs(t, t.TempDir(), t.TempDir(), t.TempDir())
	for i := range cfgs {
		cfgs[i].keep = hasty
	}
	cfgs[2].build = registry.OldestPeerFormat - 1
	nodes := cluster(t, cfgs, nil)
	old := nodes[2]
	until(t, "a new coordinator leads, and names the old one", func() bool {
		l := leader(t, nodes...)
		if l == old {
			l.Transfer(patient(t)) //nolint:errcheck // the next look tries again
		}

		// Its trouble may be from when it followed the old one, so it must also have heard from that as its leader.
		return l != old && strings.Contains(l.trouble(), advice) && l.checkPeers(patient(t)) != nil
	})
	l := leader(t, nodes...)
	if _, err := l.Propose(patient(t), sweep("a", 1)); !errors.Is(err, registry.ErrOldMember) {
		t.Errorf("a write gives %v", err)
	}
	if err := CheckPeers(patient(t), cfgs[0]); err == nil || !strings.Contains(err.Error(), advice) {
		t.Errorf("a start gives %v", err)
	}
	if len(l.View().Sweeps) > 0 {
		t.Error("the sweep was stored")
	}

	closeNode(t, old)
	propose(t, leader(t, nodes[:2]...), sweep("a", 1))
	until(t, "the trouble is over", func() bool { return l.trouble() == "" })
	if err := CheckPeers(patient(t), cfgs[0]); err != nil {
		t.Errorf("a start without the old one gives %v", err)
	}
}
