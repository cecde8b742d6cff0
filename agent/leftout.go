package agent

import (
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// leftOutFolder, in the work folder, has a list for each workload of the files that its last run used and that are not
// watched. The names stay on the node, since a data set has many.
const leftOutFolder = "left-out"

// reportLeftOut writes that list, and logs its length after a workload's first run.
func (a *Agent) reportLeftOut(w proto.Workload, seen probe.Observation) {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(seen.LeftOut)) {
		fmt.Fprintf(&text, "%q\t%s\n", name, seen.LeftOut[name])
	}
	path := filepath.Join(a.cfg.WorkDir, leftOutFolder, url.PathEscape(w.Name)+".txt")
	os.MkdirAll(filepath.Dir(path), 0o700) //nolint:errcheck // WriteFile fails too, and says why
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		a.log.Warn("cannot list the files that are not watched", "workload", w.Name, "error", err)
	}
	if omitted := seen.Evidence.Manifest.Omitted; omitted > 0 {
		a.log.Warn("the job has too many files to watch all", "workload", w.Name, "left_out", omitted, "list", path)
	}
	if slices.Contains(a.announcedLists, path) {
		return
	}
	a.announcedLists = append(a.announcedLists, path)
	a.deps.Events.Info("watching a job's files", "workload", w.Name, "left_out", len(seen.LeftOut), "list", path)
	for part, value := range seen.Evidence.Manifest.Parts {
		if kind, pattern := part.Split(); kind == proto.PartFiles && value == proto.ShortDigest(nil) {
			a.log.Warn("no file matches an entry under watch", "workload", w.Name, "entry", pattern)
		}
	}
}
