package cluster

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// backupOf returns the backup of a fleet with some id and number of cells, at an index of its log.
func backupOf(t *testing.T, id string, cells int, index uint64) []byte {
	view := registry.New().View()
	if cells > 0 {
		add := &registry.AddSweep{ID: "m-1", Name: "m", Origin: proto.OriginSimulated, Source: "x",
			Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}}
		for i := range cells {
			add.Cells = append(add.Cells, proto.Cell{Workload: proto.Workload{Name: "esmfold"}, GPU: "H200",
				Driver: "580", SeqLen: i + 1, Batch: 1, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep})
		}
		var reply registry.Reply
		view, reply = view.After(registry.Command{AddSweep: add})
		if !reply.Accepted {
			t.Fatal(reply.Refused)
		}
	}
	view.FleetID = id
	view.AppliedIndex = index
	return pack(t, view)
}

// backupAfterRestore returns one of the fleet "ours", once that has been restored from a backup of some index.
func backupAfterRestore(t *testing.T, index uint64) []byte {
	restored := registry.New().View()
	restored.FleetID = "ours"
	restored.AppliedIndex = index
	return pack(t, restored.Replacing(registry.New().View(), 1000))
}

func pack(t *testing.T, view registry.View) []byte {
	var file bytes.Buffer
	packer := gzip.NewWriter(&file)
	if err := errors.Join(view.WriteBackup(packer), packer.Close()); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestABackupReplacesOnlyAnEarlierOneOfItsFleet(t *testing.T) {
	weekly := backupOf(t, "ours", 2, 10)
	for name, c := range map[string]struct {
		old, now []byte
		refusal  string
	}{
		"the same again":                    {weekly, weekly, ""},
		"a later one":                       {weekly, backupOf(t, "ours", 1, 11), ""},
		"an empty file":                     {nil, weekly, ""},
		"one of 0.14.0":                     {backupOf(t, "", 2, 99), weekly, ""},
		"one of 0.14.0, during the upgrade": {backupOf(t, "", 2, 9), backupOf(t, "", 2, 10), ""},
		"one of a fleet without id or data": {backupOf(t, "", 0, 3), backupOf(t, "ours", 0, 4), ""},
		"notes":                             {[]byte("my only copy"), weekly, "not a backup"},
		"a damaged backup":                  {weekly[:len(weekly)/2], weekly, "not a backup"},
		"from a stale replica":              {weekly, backupOf(t, "ours", 1, 9), "newer backup"},
		"after a restore from it":           {weekly, backupAfterRestore(t, 10), ""},
		"after a restore from an older one": {weekly, backupAfterRestore(t, 9), "newer than the backup from which"},
		"from another fleet":                {weekly, backupOf(t, "theirs", 3, 99), "another fleet"},
		"from another fleet without an id":  {weekly, backupOf(t, "", 3, 99), "another fleet"},
		"from an emptied fleet":             {weekly, backupOf(t, "new", 0, 99), "this fleet is empty"},
		"one of 0.14.0, from an emptied":    {backupOf(t, "", 2, 10), backupOf(t, "new", 0, 99), "this fleet is empty"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/gzip")
			w.Write(c.now) //nolint:errcheck // the command would notice
		}))
		t.Cleanup(server.Close)
		path := filepath.Join(t.TempDir(), "oomfleet.backup")
		if err := os.WriteFile(path, c.old, 0o600); err != nil {
			t.Fatal(err)
		}
		backUp := func(flags ...string) ([]byte, error) {
			a := app{&cli.App{Streams: cli.Streams{Out: io.Discard, Err: io.Discard}, Server: server.URL}}
			command := a.backupCommand()
			command.SilenceErrors = true
			command.SilenceUsage = true
			command.SetArgs(append(flags, "--any-replica", "-o", path))
			err := command.ExecuteContext(t.Context())
			text, errRead := os.ReadFile(path)
			return text, errors.Join(err, errRead)
		}
		text, err := backUp()
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) || !bytes.Equal(text, c.old) {
				t.Errorf("%s: the file must stay, and the error is %v", name, err)
			}
			text, err = backUp("--force")
		}
		if err != nil || !bytes.Equal(text, c.now) {
			t.Errorf("%s: the file was not replaced: %v", name, err)
		}
	}
}
