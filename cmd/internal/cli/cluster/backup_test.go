package cluster

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestBackupIsConfirmedOnlyOnceItIsStored(t *testing.T) {
	var whole bytes.Buffer
	packer := gzip.NewWriter(&whole)
	if err := errors.Join(registry.New().View().WriteBackup(packer), packer.Close()); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		file    string
		content []byte
		stored  bool
	}{
		"stored":         {"backup", whole.Bytes(), true},
		"missing folder": {"missing/backup", whole.Bytes(), false},
		"cut short":      {"backup", whole.Bytes()[:whole.Len()/2], false},
	} {
		t.Run(name, func(t *testing.T) {
			var confirmed atomic.Bool
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost {
					confirmed.Store(true)
					w.Header().Set("Content-Type", "application/json")
					io.WriteString(w, "{}")
					return
				}
				w.Header().Set("Content-Type", "application/gzip")
				w.Write(c.content)
			}))
			defer server.Close()
			a := app{&cli.App{Streams: cli.Streams{Out: io.Discard, Err: io.Discard}, Server: server.URL}}
			command := a.backupCommand()
			command.SilenceErrors, command.SilenceUsage = true, true
			command.SetArgs([]string{"-o", filepath.Join(t.TempDir(), c.file)})
			if err := command.ExecuteContext(t.Context()); (err == nil) != c.stored || confirmed.Load() != c.stored {
				t.Errorf("error %v, confirmed %v", err, confirmed.Load())
			}
		})
	}
}
