package raftnode

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// version5Content is the content hash that release 0.6.0 computes of the data directory and the backup in testdata,
// which it wrote.
const version5Content = "4cf0ae00e7a07d84d4f71539055fc670cd391b964fd185485d8ac7541addbb1f"

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func gunzip(t *testing.T, name string) io.Reader {
	return must(gzip.NewReader(bytes.NewReader(must(os.ReadFile(name))(t))))(t)
}

// unpackVersion5 returns a data directory with a snapshot and the log entries after it.
func unpackVersion5(t *testing.T) string {
	dir, archive := t.TempDir(), tar.NewReader(gunzip(t, "testdata/version5.tar.gz"))
	for {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if path := filepath.Join(dir, must(entry, err)(t).Name); entry.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else {
			err = os.WriteFile(path, must(io.ReadAll(archive))(t), 0o600)
		}
		must(entry, err)(t)
	}
}

func TestDataOfVersion5OpensUnchangedAndGoesOnInVersion6(t *testing.T) {
	t.Parallel()
	cfg := Config{ID: "a", DataDir: unpackVersion5(t)}
	n := open(t, cfg)
	ready(t, leader(t, n))
	if got := n.View().Content(); got != version5Content {
		t.Fatalf("the data directory replays to %s", got)
	}
	if got := must(n.Restore(patient(t), gunzip(t, "testdata/version5.backup"), true))(t); got.Content != version5Content {
		t.Fatalf("the backup restores to %s", got.Content)
	}

	propose(t, n, registry.Command{SetMember: &registry.SetMember{Member: registry.Member{ID: "a", API: "http://a:1", CommandVersion: 6}}})
	remove := &registry.Retract{Seen: n.View().AppliedIndex, KeepResults: true}
	for id := range n.View().Sweeps {
		remove.Sweeps = append(remove.Sweeps, id)
	}
	if reply := propose(t, n, registry.Command{Retract: remove}); !reply.Accepted || len(n.View().Inventory.Increases) == 0 {
		t.Fatalf("removing the sweeps: %+v, and %d increases are left", reply, len(n.View().Inventory.Increases))
	}
	want := n.View().Content()
	closeNode(t, n)
	n = open(t, cfg)
	if ready(t, leader(t, n)); n.View().Content() != want {
		t.Error("the state is another after a restart")
	}
}

// An old coordinator could not read the snapshot that such a restore sends it.
func TestRestoreOfANewerBackupWaitsForTheUpgrade(t *testing.T) {
	t.Parallel()
	n := lone(t, t.TempDir())
	view := must(registry.ReadBackup(gunzip(t, "testdata/version5.backup")))(t)
	for _, record := range view.Records.All() {
		if len(record.Runs) > 0 {
			record.Runs[0].Steps = &proto.Steps{Settling: "of the newest format"}
		}
	}
	var backup bytes.Buffer
	must(0, view.WriteBackup(&backup))(t)

	for i, want := range []error{registry.ErrOldMember, nil} {
		member := registry.Member{ID: "n1", API: "http://n1:1", CommandVersion: registry.OldestPeerFormat + i}
		propose(t, n, registry.Command{SetMember: &registry.SetMember{Member: member}})
		if _, err := n.Restore(patient(t), bytes.NewReader(backup.Bytes()), true); !errors.Is(err, want) {
			t.Errorf("with a member of version %d: %v, want %v", member.CommandVersion, err, want)
		}
	}
}
