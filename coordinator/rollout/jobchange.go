package rollout

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// versionsOn returns the version of each job that a sweep has on a GPU model and driver.
func versionsOn(v registry.View, s *registry.Sweep, on proto.Stack) jobchange.Versions {
	return v.VersionsOn(s, on)
}

// versionKey tells the versions of all jobs apart.
type versionKey struct {
	job     proto.JobID
	version string
}

func versionKeyOf(origin proto.Origin, w proto.Workload) versionKey {
	return versionKey{w.JobID(origin), w.JobVersion()}
}

// WasAbandoned reports whether a sweep has lost cells because its job changed while it ran.
func WasAbandoned(v registry.View, s *registry.Sweep) bool {
	return v.Jobs.Index > 0 && slices.ContainsFunc(s.Cells, func(id proto.CellID) bool {
		return v.RecordOf(s, id).IsAbandoned()
	})
}

// FindJobChange says how a job of some cells differs from the version that was swept before on their GPU model and
// driver. That is the one which these agents came from, or else the last. It returns nil if nothing is new.
func FindJobChange(
	v registry.View, origin proto.Origin, cells []proto.Cell, agents []proto.AgentInfo,
) *proto.JobChange {
	sweptOn := map[proto.Pool][]jobchange.Versions{}
	for _, ofJob := range jobchange.GroupByJob(cells) {
		cell := ofJob[0]
		_, isCommand := cell.Workload.Command()
		if !isCommand && !v.Jobs.Known[cell.Workload.JobID(origin)].HasSeveralVersions() {
			continue
		}
		pool := proto.PoolOf(origin, cell.GPU, cell.Driver)
		if _, isListed := sweptOn[pool]; !isListed {
			sweptOn[pool] = listSweptVersions(v, origin, cell)
		}
		var swept []proto.Workload
		for _, versions := range sweptOn[pool] {
			if w, hasJob := versions.Find(cell.Workload); hasJob {
				swept = append(swept, w)
			}
		}
		if change := findChangeOf(v, origin, cell, swept, agents); change != nil {
			return change
		}
	}
	return nil
}

// findChangeOf is FindJobChange for the job of one cell. swept has its earlier versions, the oldest first.
func findChangeOf(
	v registry.View, origin proto.Origin, cell proto.Cell, swept []proto.Workload, agents []proto.AgentInfo,
) *proto.JobChange {
	if len(swept) == 0 || slices.ContainsFunc(swept, cell.Workload.Equal) {
		return nil
	}
	from := swept[len(swept)-1]
	to := registry.InstalledJob{Workload: cell.Workload}
	for _, a := range agents {
		has := jobchange.Installed(v, a, cell.Workload)
		if a.Origin != origin || !has.Workload.Equal(cell.Workload) || has.Status == registry.JobChanged {
			continue
		}
		to = has
		if earlier, had := v.EarlierJobOn(a.ID, cell.Workload); had && slices.ContainsFunc(swept, earlier.Equal) {
			from = earlier
			break
		}
	}
	return &proto.JobChange{From: from, Changed: v.Jobs.DescribeChange(origin, from, to)}
}

// listSweptVersions returns the versions that each whole sweep of a cell's workload had on its GPU model and driver,
// the oldest first.
func listSweptVersions(v registry.View, origin proto.Origin, cell proto.Cell) (swept []jobchange.Versions) {
	for _, s := range byIndex(v) {
		if s.Origin != origin || s.Cancelled || WorkloadOf(v, s).Name != cell.Workload.Name {
			continue
		}
		versions := versionsOn(v, s, proto.Stack{GPU: cell.GPU, Driver: cell.Driver})
		if len(versions) > 0 && !WasAbandoned(v, s) {
			swept = append(swept, versions)
		}
	}
	return swept
}

func jobChangeOf(s *registry.Sweep) *proto.JobChange {
	if s.Rollout == nil {
		return nil
	}
	return s.Rollout.Job
}

// previousVersion returns the sweep of the version of the job that s has replaced on a stack. The candidate's sweep is
// nil unless s was made for a changed job.
func (b *bases) previousVersion(v registry.View, s *registry.Sweep, on proto.Stack) (best candidate) {
	change := jobChangeOf(s)
	if change == nil {
		return best
	}
	own := versionsOn(v, s, on)
	for found := range b.earlier(v, s, on) {
		t := found.newest
		isSameStack := found.on.GPU == on.GPU && found.on.Driver == on.Driver
		if t == nil || t.Origin != s.Origin || !isSameStack {
			continue
		}
		versions := versionsOn(v, t, on)
		hasFrom := slices.ContainsFunc(versions, change.From.Equal)
		merits := []int{oneIf(hasFrom), oneIf(t.Name == s.Name), oneIf(found.on == on)}
		c := candidate{t, found.on, merits}
		isBetter := best.sweep == nil || c.compare(best) > 0
		if isBetter && !versions.Agree(own) && !WasAbandoned(v, t) {
			best = c
		}
	}
	return best
}

// previousOnStack returns the sweep whose results s has replaced without a change of GPU model or driver.
func (b *bases) previousOnStack(v registry.View, s *registry.Sweep, on proto.Stack) candidate {
	if best := b.previousVersion(v, s, on); best.sweep != nil {
		return best
	}
	return b.previousMeasurement(v, s, on)
}

// followJobs marks the rollouts of job versions that the GPUs have left, and adds one for each return to the version
// before, which may need more memory. A version that later ones build on is not rolled back: their changes add up.
func followJobs(v registry.View, all []Comparison) []Comparison {
	parents := map[versionKey]versionKey{}
	changed := make([][]proto.Workload, len(all))
	for i, c := range all {
		after := v.Sweeps[c.After]
		if jobChangeOf(after) == nil || c.IsReturn {
			continue
		}
		before := versionsOn(v, v.Sweeps[c.Before], c.From)
		for _, version := range versionsOn(v, after, c.To) {
			if parent, hadJob := before.Find(version); hadJob && !parent.Equal(version) {
				parents[versionKeyOf(after.Origin, version)] = versionKeyOf(after.Origin, parent)
				changed[i] = append(changed[i], version)
			}
		}
	}
	for i, versions := range changed {
		c := all[i]
		var use versionUse
		for _, version := range versions {
			use = use.or(findUse(v, c, version, parents))
		}
		if use.isKnown && !use.isRun {
			all[i].Left = true
			all[i].RolledBack = c.RolledBack || !use.isBuiltOn
		}
		if use.hasReturn {
			all = append(all, Comparison{
				Before: c.After, From: c.To, After: c.Before, To: c.From,
				Margin: c.Margin, Confidence: c.Confidence, IsReturn: true,
			})
		}
	}
	return all
}

// versionUse says what has become of a rollout's version of a job on the GPUs of its model.
type versionUse struct {
	// isKnown says that a GPU has the job at all, and isRun that one may have this version.
	isKnown, isRun bool
	// isBuiltOn says that a GPU has gone on from it. hasReturn says that none runs it, and that one has gone back to
	// the version before.
	isBuiltOn, hasReturn bool
}

// or returns what holds for one of two jobs.
func (u versionUse) or(other versionUse) versionUse {
	return versionUse{
		isKnown:   u.isKnown || other.isKnown,
		isRun:     u.isRun || other.isRun,
		isBuiltOn: u.isBuiltOn || other.isBuiltOn,
		hasReturn: u.hasReturn || other.hasReturn,
	}
}

func findUse(v registry.View, c Comparison, version proto.Workload, parents map[versionKey]versionKey) versionUse {
	var use versionUse
	origin := v.Sweeps[c.After].Origin
	key := versionKeyOf(origin, version)
	for id, gpu := range v.Inventory.GPUs {
		if gpu.Origin != origin || gpu.Stack.GPU != c.To.GPU {
			continue
		}
		has := v.JobOn(id, version)
		if has.Status == registry.JobAbsent {
			continue
		}
		now := versionKeyOf(origin, has.Workload)
		earlier, had := v.EarlierJobOn(id, version)
		cameFromIt := had && earlier.Equal(version)
		_, isCompared := parents[now]
		isAncestor := descends(parents, key, now)
		use.isKnown = true
		use.isRun = use.isRun || now == key
		use.hasReturn = use.hasReturn || (cameFromIt && now == parents[key])
		goesOn := cameFromIt && !isCompared && !isAncestor // its sweep has yet to end
		use.isBuiltOn = use.isBuiltOn || goesOn || descends(parents, now, key)
	}
	use.hasReturn = use.hasReturn && !use.isRun
	return use
}

// descends reports whether a chain of rollouts leads from an ancestor to a version.
func descends(parents map[versionKey]versionKey, version, ancestor versionKey) bool {
	for range parents { // a chain is no longer than that, unless it is a loop
		parent, has := parents[version]
		if !has || parent == ancestor {
			return has
		}
		version = parent
	}
	return false
}
