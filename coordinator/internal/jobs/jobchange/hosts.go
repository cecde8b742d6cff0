package jobchange

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// This file says which agents would measure a job. A matrix's standing and the warnings of its answers both go by it,
// so that they advise the same.

// CurrentEntry returns the jobs that an agent has, by its announcement if it is online. It may be nil.
func CurrentEntry(v registry.View, a proto.AgentInfo) *registry.AgentJobs {
	if a.State == proto.AgentOffline || a.State == proto.AgentUnknown {
		return v.Jobs.Agents[a.ID]
	}
	return EntryOf(v, a)
}

// FindInstalled returns what an agent would run for a job, given its entry. It is false if a submission would leave
// that agent out.
func FindInstalled(
	v registry.View, entry *registry.AgentJobs, origin proto.Origin, w proto.Workload,
) (has registry.InstalledJob, canRun bool) {
	has = v.Jobs.On(entry, origin, w)
	if _, isCommand := w.Command(); isCommand && (entry == nil || has.Workload.CheckCommandParams() != nil) {
		return has, false
	}
	return has, has.Status != registry.JobAbsent
}

// TakesCells reports whether an agent would get to new cells by itself. One that waits for its GPU to be idle does.
func TakesCells(a proto.AgentInfo) bool {
	isAway := a.State == proto.AgentOffline || a.State == proto.AgentDraining
	return !isAway && a.State != proto.AgentQuarantined
}

// CanEnforce is true unless an agent has said that it cannot enforce a kind of quota.
func CanEnforce(a proto.AgentInfo, kind proto.QuotaKind) bool {
	return len(a.QuotaKinds) == 0 || slices.Contains(a.QuotaKinds, kind)
}
