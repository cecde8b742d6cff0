package apiserver_test

import (
	"errors"
	"io"
	"testing"
)

func TestBackupCountsOnlyOnceItIsConfirmed(t *testing.T) {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	counted := func() bool { return !c.machine.View().LastBackup.IsZero() }
	content, err := client.Backup(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(only(io.ReadAll(content)), content.Close()); err != nil || counted() {
		t.Fatalf("after the download: error %v, counted %v", err, counted())
	}
	if _, err := client.ConfirmBackup(t.Context(), 1); err != nil || !counted() {
		t.Errorf("after the confirmation: error %v, counted %v", err, counted())
	}
}
