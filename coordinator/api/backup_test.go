package api_test

import (
	"errors"
	"io"
	"testing"

	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestBackupCountsOnlyOnceItIsConfirmed(t *testing.T) {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	counted := func() bool { return !c.machine.View().LastBackup.IsZero() }
	content, mustConfirm, err := client.BeginBackup(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(only(io.ReadAll(content)), content.Close()); err != nil || !mustConfirm || counted() {
		t.Fatalf("after the download: error %v, must confirm %v, counted %v", err, mustConfirm, counted())
	}
	if _, err := client.ConfirmBackup(t.Context(), 1); err != nil || !counted() {
		t.Errorf("after the confirmation: error %v, counted %v", err, counted())
	}
}

func TestBackupOfAnOldClientCountsOnlyWhileItCanReadIt(t *testing.T) {
	for version, want := range map[int]bool{5: true, 6: false} {
		c := newCluster(t)
		server := c.serve("n1", nil)
		c.apply(registry.Command{SetMember: &registry.SetMember{Member: registry.Member{ID: "n1", API: server.URL, CommandVersion: version}}})
		c.request("GET", server.URL+"/v1/backup", "")
		if counted := !c.machine.View().LastBackup.IsZero(); counted != want {
			t.Errorf("in a cluster of version %d: counted %v", version, counted)
		}
	}
}
