package jobchange

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// IsAmbiguousTo080 reports whether an agent of 0.8.0 that names a copy may as well have one of another version. It
// skips installs and patterns, and of the copies that differ only in those it names the newest. The job may be nil.
func IsAmbiguousTo080(job *registry.Job, id proto.CopyID) bool {
	named := job.Copy(id)
	if named == nil || !named.HasRun {
		return false
	}
	return slices.ContainsFunc(job.Copies, func(other registry.Copy) bool {
		differences := other.Parts.ChangedSince(named.Parts).Sorted()
		looksAlike := len(differences) > 0 && !slices.ContainsFunc(differences, isKnownTo080)
		return looksAlike && other.HasRun && other.Version != named.Version
	})
}

func isKnownTo080(part proto.Part) bool {
	kind, _ := part.Split()
	return kind != proto.PartInstall && kind != proto.PartFiles && kind != proto.PartModules
}
