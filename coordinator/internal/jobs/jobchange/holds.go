package jobchange

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// findMaker returns the run that a cell's result comes from. It is zero for a cell that was only predicted.
func findMaker(record *registry.Record) registry.Run {
	r := record.InForce()
	if recording := r.Recording(); recording != nil {
		return *recording
	}
	if at := slices.IndexFunc(r.Runs, isDecisive); at >= 0 {
		return r.Runs[at]
	}
	return registry.Run{}
}

func isDecisive(run registry.Run) bool {
	verdict := run.Outcome.Verdict()
	return verdict == proto.VerdictPass || verdict == proto.VerdictFail
}

func hasRun(record *registry.Record) bool { return findMaker(record).Kind != "" }

// wasRunBy returns the test for the cells whose result comes from a run of an agent's copy.
func wasRunBy(job *registry.Job, has registry.InstalledJob) func(*registry.Record) bool {
	own := has.State.Copy
	first := slices.IndexFunc(job.Copies, func(c registry.Copy) bool {
		return c.Version == has.Workload.JobVersion() && !c.Pending
	})
	isFirst := first >= 0 && job.Copies[first].ID == own
	// A result from before there were digests is taken for that of the first copy. It has a finding of its own.
	return func(r *registry.Record) bool {
		maker := findMaker(r).Copy
		isOwn := maker == own || (maker == "" && isFirst)
		return isOwn && hasRun(r)
	}
}

// findUnchecked returns those of a version's cells whose results are not known to hold for an agent's copy. all has
// the version's cells under any torch, since a cell that was only predicted may come from any of them.
func findUnchecked(job *registry.Job, has registry.InstalledJob, records, all []*registry.Record) []*registry.Record {
	own := has.State.Copy
	isOwnRun := wasRunBy(job, has)
	madeThePredictions := slices.ContainsFunc(all, isOwnRun)
	return lists.Keep(records, func(r *registry.Record) bool {
		isConfirmed := slices.Contains(r.Alike, own)
		switch {
		case !hasRun(r):
			return HasResult(r) && !isConfirmed && !madeThePredictions
		case !HasResult(r) && r.Settled != nil:
			return false
		case len(findStrangers(job, r)) > 0:
			return true
		}
		isAlike := isConfirmed && slices.Contains(r.Alike, findMaker(r).Copy)
		return !isAlike && !isOwnRun(r)
	})
}

// findStrangers returns the copies that made test runs of a cell, and have since turned out to be another version.
// They may have moved its boundary.
func findStrangers(job *registry.Job, record *registry.Record) (strangers []proto.CopyID) {
	maker := findMaker(record).Copy
	for _, run := range record.InForce().Runs {
		if run.Copy == maker || !isDecisive(run) || slices.Contains(record.Alike, run.Copy) {
			continue
		}
		if known := job.VersionedCopy(run.Copy); known != nil && known.Version != record.Cell.Workload.JobVersion() {
			strangers = append(strangers, run.Copy)
		}
	}
	return strangers
}

// confirm returns the note that a copy allocates in a cell as the cell's result says.
func confirm(job *registry.Job, record *registry.Record, id proto.CopyID) registry.Confirmation {
	maker := findMaker(record).Copy
	alike := append(findStrangers(job, record), maker, id)
	if !hasRun(record) || slices.Contains(record.Alike, maker) {
		isRemembered := func(earlier proto.CopyID) bool { return job.Copy(earlier) != nil }
		alike = append(alike, lists.Keep(record.Alike, isRemembered)...)
	}
	slices.Sort(alike)
	return registry.Confirmation{Key: record.Key, Alike: slices.Compact(alike)}
}

// FindUndigested returns the cells whose results do not say which files they come from, or say it by the rules of
// release 0.8.0, which missed some. It returns only those that the deployment's online agents could repair.
func (s *Survey) FindUndigested(d Deployment, agents []proto.AgentInfo) []*registry.Record {
	watching := lists.Keep(agents, func(a proto.AgentInfo) bool { return a.WatchesJobs })
	isOlder := func(a proto.AgentInfo) bool { return a.WatchRules < proto.WatchRules }
	hasOlderAgent := slices.ContainsFunc(watching, isOlder)
	known := s.view.Jobs.Known[d.JobID()].Copy(d.State.Copy)
	return lists.Keep(d.Own, func(r *registry.Record) bool {
		maker := findMaker(r)
		isConfirmed := len(r.Alike) > 0
		switch {
		case len(watching) == 0 || !hasRun(r) || !HasResult(r):
			return false
		case maker.Copy == "" && !isConfirmed:
			return true
		case hasOlderAgent || known == nil:
			return false
		}
		return !known.Parts.HasCurrentRules() || (maker.Index < known.WatchedSince && !isConfirmed)
	})
}

// needOf returns an amount by which cells can be sorted. One that filled the card has the largest.
func needOf(record *registry.Record) proto.Bytes {
	r := record.InForce()
	return cmp.Or(r.LeastNeed(), amount(findMaker(r).Meters.PeakReserved))
}
