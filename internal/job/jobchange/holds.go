package jobchange

import (
	"cmp"
	"maps"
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

// findUnchecked returns those of a version's cells whose results are not known to hold for an agent's copy.
func findUnchecked(job *registry.Job, has registry.InstalledJob, records []*registry.Record) []*registry.Record {
	own := has.State.Copy
	first := slices.IndexFunc(job.Copies, func(c registry.Copy) bool {
		return c.Version == has.Workload.JobVersion() && !c.Pending
	})
	isFirst := first >= 0 && job.Copies[first].ID == own
	// A result from before there were digests is taken for that of the first copy. It has a finding of its own.
	isOwnRun := func(r *registry.Record) bool {
		maker := findMaker(r).Copy
		isOwn := maker == own || (maker == "" && isFirst)
		return isOwn && hasRun(r)
	}
	madeThePredictions := slices.ContainsFunc(records, isOwnRun)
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

// Question is what an answer is about.
type Question struct {
	ChunkSize int
	// Env is the environment without the allocator's settings, since answers borrow recordings across those.
	Env map[string]string
	// Sizes is one length and batch size for a quota, and the domain for a formula.
	Sizes proto.Domain
}

func (q Question) isAbout(c proto.Cell) bool {
	return c.ChunkSize == q.ChunkSize && maps.Equal(c.ProgramEnv(), q.Env)
}

func (q Question) includes(c proto.Cell) bool { return q.Sizes.Contains(c.SeqLen, c.Batch) }

// Covers reports whether all cells that an answer of the deployment's version rests on hold for its copy. A size that
// has run rests on its own cells. Any other rests on all with the same settings.
func (d Deployment) Covers(q Question) bool {
	isKnown := d.Status != registry.JobChanged
	if isKnown && !d.HasDoubts() {
		return true
	}
	waiting := listCells(q, d.Unchecked, d.Unrecorded)
	lacking := listCells(q, d.Crashed)
	for _, matrix := range d.Unswept {
		lacking = append(lacking, lists.Keep(matrix.Cells, q.isAbout)...)
	}
	if slices.ContainsFunc(waiting, q.includes) || slices.ContainsFunc(lacking, q.includes) {
		return false
	}
	measured := listCells(q, lists.Keep(d.Own, d.wasMeasured))
	isOneSize := q.Sizes.SeqLen[0] == q.Sizes.SeqLen[1] && q.Sizes.Batch[0] == q.Sizes.Batch[1]
	if isOneSize && slices.ContainsFunc(measured, q.includes) {
		return true
	}
	if !isKnown || len(waiting) > 0 {
		return false
	}
	return len(lacking) == 0 || liesApart(q.Sizes, listCells(q, lists.Keep(d.Own, HasResult)), lacking)
}

// wasMeasured reports whether a cell's result was tried at its own size.
func (d Deployment) wasMeasured(r *registry.Record) bool {
	return HasResult(r) && (hasRun(r) || slices.Contains(r.Alike, d.State.Copy))
}

// listCells returns the cells of some records that have a question's settings.
func listCells(q Question, records ...[]*registry.Record) []proto.Cell {
	cells := lists.Map(slices.Concat(records...), func(r *registry.Record) proto.Cell { return r.Cell })
	return lists.Keep(cells, q.isAbout)
}

// liesApart reports whether some sizes lie within the range of the cells that have results, and no lacking cell does.
// So one team's answers do not wait for another team's matrix.
func liesApart(sizes proto.Domain, results, lacking []proto.Cell) bool {
	if len(results) == 0 {
		return false
	}
	lengths := lists.Map(results, func(c proto.Cell) int { return c.SeqLen })
	batches := lists.Map(results, func(c proto.Cell) int { return c.Batch })
	swept := Question{Sizes: proto.Domain{
		SeqLen: proto.Range{slices.Min(lengths), slices.Max(lengths)},
		Batch:  proto.Range{slices.Min(batches), slices.Max(batches)},
	}}
	hasSmallest := swept.Sizes.Contains(sizes.SeqLen[0], sizes.Batch[0])
	hasLargest := swept.Sizes.Contains(sizes.SeqLen[1], sizes.Batch[1])
	return hasSmallest && hasLargest && !slices.ContainsFunc(lacking, swept.includes)
}

// needOf returns an amount by which cells can be sorted. One that filled the card has the largest.
func needOf(record *registry.Record) proto.Bytes {
	r := record.InForce()
	return cmp.Or(r.LeastNeed(), amount(findMaker(r).Meters.PeakReserved))
}
