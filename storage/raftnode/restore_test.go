package raftnode

import (
	"bytes"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// Fault: a backup is restored into a cluster that has written nothing yet, or does not know its members' versions.
// Then: neither the revision numbers nor the raft indexes of the lost cluster are used again.
func TestRestoreIntoAFormingClusterReusesNoNumber(t *testing.T) {
	t.Parallel()
	var backup bytes.Buffer
	if err := registry.New().View().WriteBackup(&backup); err != nil {
		t.Fatal(err)
	}
	for name, members := range map[string][]registry.Member{
		"nothing is written": nil,
		"a version is unknown": {
			{ID: "n1", API: "http://n1:1", CommandVersion: registry.NewestCommandVersion()},
			{ID: "n2", API: "http://n2:1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := lone(t, t.TempDir())
			for _, member := range members {
				propose(t, n, registry.Command{SetMember: &registry.SetMember{Member: member}})
			}
			began := time.Now().Truncate(time.Millisecond)
			if _, err := n.Restore(patient(t), bytes.NewReader(backup.Bytes()), false); err != nil {
				t.Fatal(err)
			}
			view := n.View()
			if int64(view.Restores.Floor) < began.Unix() {
				t.Errorf("revisions go on from %d", view.Restores.Floor)
			}
			// The lost cluster may itself have been restored, a moment ago.
			if !view.Restores.HasLost(registry.RestoreIndex(began)-1) || view.RestoreTime().Before(began) {
				t.Errorf("the log goes on from %d, and has lost %v", view.Restored, view.Restores.Lost)
			}
		})
	}
}
