package cluster

import (
	"compress/gzip"
	"io"

	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// checkReplaceable fails if writing a backup of some view to a path would destroy anything but an earlier backup of
// the same fleet.
func checkReplaceable(path string, view registry.View) error {
	return outfile.Inspect(path, func(contents *io.SectionReader) error {
		var old registry.View
		unpacked, err := gzip.NewReader(contents)
		if err == nil {
			old, err = registry.ReadBackup(unpacked)
		}
		why := "exists and is not a backup that this fleetctl can read"
		if err == nil {
			why = explainKeeping(old, view)
		}
		if why == "" {
			return nil
		}
		return exitcode.Usagef("%s %s, so it stays as it is: name another file, or replace it with --force", path, why)
	})
}

// explainKeeping says why a new backup must not replace an old one, or returns "".
func explainKeeping(old, now registry.View) string {
	cells := lists.Counted(old.CountCells(), "cell")
	switch {
	case old.FleetID == "" && (now.CountCells() > 0 || old.Empty()): // releases up to 0.14.0 named no fleet
		return ""
	case old.FleetID == "" && old.CountCells() == 0 && !now.Empty(): // both have only imported tables
		return ""
	case old.FleetID != "" && old.FleetID == now.FleetID && now.Restores.HasLost(old.AppliedIndex):
		return "is newer than the backup from which this fleet was restored, and has " + cells
	case old.FleetID != "" && old.FleetID == now.FleetID && old.AppliedIndex <= now.AppliedIndex:
		return ""
	case old.FleetID != "" && old.FleetID == now.FleetID:
		return "is a newer backup than this coordinator can give"
	case now.Empty() && !old.Empty():
		return "is a backup with " + cells + ", and this fleet is empty (if it has lost its data, restore that file)"
	}
	return "is the backup of another fleet, with " + cells
}
