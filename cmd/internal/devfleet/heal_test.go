//go:build long

package devfleet

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/coordinator/api"
)

// TestALostBucketHeals empties the store under running coordinators.
//
// Fault: the trace store loses its objects. Then: the leader counts them, and trace heal records them again.
func TestALostBucketHeals(t *testing.T) {
	t.Parallel()
	for store, checks := range map[string]string{"s3": "0", "folder": "3"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			w := start(t, Config{Agents: 1, Drivers: oneDriver(), ConfigOf: func(f *Fleet, process string) string {
				own, file := f.conf, filepath.Join(f.dir, process+".yaml")
				if store == "folder" {
					own.Traces = config.Traces{Dir: filepath.Join(f.dir, "s3", "buckets", "oomfleet")}
				}
				if err := own.Write(file); err != nil {
					t.Error(err)
				}
				return file
			}})
			id := w.submitJob("job", "[128, 160, 192, 224, 256]", "--set", "search.checks="+checks)
			w.finish(id)
			const ofRange = "--seq-len 128..200"
			answers := func() string { return w.quotas("--seq-len 160", "--seq-len 170", ofRange) + w.formulas() }
			before := answers()
			rangeBefore := w.quotas(ofRange)
			getTrace := func() int {
				listed := ask[api.TraceList](w, "trace", "list", "--sweep", string(id)).Traces
				return w.cli("trace", "get", string(listed[0].Ref.Digest), "-o", filepath.Join(t.TempDir(), "t")).code
			}
			w.want(0, "has every trace", "trace heal")

			w.eachObject(os.Remove)
			w.down("coordinator-a") // which forgets the memory model, as after a restore
			w.up("coordinator-a")
			w.leader()
			w.want(3, "to record them again", "trace heal --dry-run")
			if getTrace() == 0 {
				t.Error("a lost trace can still be fetched")
			}
			w.wantSame("from the built-in memory model", w.quotas(ofRange), rangeBefore)
			w.gate.close()
			w.want(0, "cells again", "trace heal")
			w.wantSame("while the cells run again", w.quotas("--seq-len 160"), strings.SplitAfter(before, "\n")[0])
			w.finish(id)
			w.wantSame("after healing", answers(), before)
			w.want(0, "has every trace", "trace heal --dry-run")
			if code := getTrace(); code != 0 {
				t.Errorf("after healing, trace get exits with %d", code)
			}
		})
	}
}
