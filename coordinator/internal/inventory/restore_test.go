package inventory

import (
	"bytes"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// restoreLater returns the leader of a new cluster that has restored this one's state after some time.
func (l *leader) restoreLater(t *testing.T, after time.Duration) *leader {
	t.Helper()
	next := newLeader()
	next.now = l.now.Add(after)
	empty := next.machine.View()
	empty.AppliedTime = next.now
	next.entries = registry.RestoreIndex(next.now)
	var snapshot bytes.Buffer
	if err := l.machine.View().Replacing(empty, next.entries).WriteSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := next.machine.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	return next
}

func TestAnAgentThatIsGoneAfterARestoreWasLastSeenAtTheBackup(t *testing.T) {
	const day = 24 * time.Hour
	lost := newLeader()
	agents := agentsOf(proto.OriginMeasured, "580", 0, 3)
	lost.audit(agents[:2], nil)
	lost.now = lost.now.Add(30 * day)
	lost.audit(agents, nil)
	backedUp := lost.now
	gone := agents[0].ID
	stays := agents[1].ID

	l := lost.restoreLater(t, 7*day)
	l.ForgetAfter = 3 * day
	if listed := List(l.machine.View(), agents[1:], nil, l.now)[0]; listed.SeenUnixMS != backedUp.UnixMilli() {
		t.Errorf("before the first audit, %s was last seen at %s", listed.ID, time.UnixMilli(listed.SeenUnixMS))
	}
	gpus := l.audit(agents[1:], nil)
	if gpu := gpus[gone]; gpu == nil || gpu.Online || !gpu.Seen.Equal(backedUp) {
		t.Fatalf("the backup is of %s, and the GPU that is gone is %+v", backedUp, gpu)
	}

	// One that was heard after the restore and vanishes between two leaders has only just gone.
	l.now = l.now.Add(day)
	l.Tracker = Tracker{ForgetAfter: l.ForgetAfter}
	if gpu := l.audit(agents[2:], nil)[stays]; !gpu.Seen.Equal(l.now) {
		t.Errorf("at %s, it was last seen at %s", l.now, gpu.Seen)
	}

	forgotten := func() []proto.AgentID { return l.Changes(l.machine.View(), agents[2:], nil, l.now).Forget }
	if ids := forgotten(); len(ids) > 0 {
		t.Errorf("%v is forgotten a day after the restore", ids)
	}
	l.now = l.now.Add(2 * day)
	if ids := forgotten(); len(ids) != 1 || ids[0] != gone {
		t.Errorf("three days after the restore, %v are forgotten", ids)
	}
}

func TestARestoreOverARunningFleetKeepsItsOnlineGPUsUpToDate(t *testing.T) {
	l := newLeader()
	agents := agentsOf(proto.OriginMeasured, "580", 0, 1)
	l.audit(agents, nil)
	backup := l.machine.View()
	now := backup
	now.AppliedTime = l.now.Add(time.Hour)
	restored := backup.Replacing(now, registry.RestoreIndex(now.AppliedTime))
	if seen := restored.Inventory.GPUs[agents[0].ID].Seen; !seen.Equal(now.AppliedTime) {
		t.Errorf("it is online at %s, and was last seen at %s", now.AppliedTime, seen)
	}
}
