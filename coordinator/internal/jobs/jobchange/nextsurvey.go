package jobchange

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// sorting is what a survey has worked out for one deployment.
type sorting struct {
	// deployment has no Cells.
	deployment Deployment
	earlier    proto.Workload
	cellsOf    jobOnPool
	// cells is nil once one of them has changed.
	cells *Cells
	// allClear is nil unless a question has found that the cells raise no doubt, and that still holds.
	allClear *allClear
}

// jobOnPool names the cells of all versions of a job on one GPU model and driver. job is a jobKey.
type jobOnPool struct {
	origin           proto.Origin
	gpu, driver, job string
}

// allClear has what it takes to tell whether a change of some cells raises a doubt, without a look at the others.
// A cell's doubts depend only on the cells at its place, and on whether the witnesses exist.
type allClear struct {
	keysAt map[place][]registry.Key
	witnesses
}

// witnesses are the places of two cells that decide about all others. Either is zero if there is no such cell.
type witnesses struct {
	// ofTorch has the torch of the deployment's stack, and ofCopy was run by its copy of the job.
	ofTorch, ofCopy place
}

func findWitnesses(v registry.View, d Deployment, records []*registry.Record) (w witnesses) {
	own := lists.Keep(records, d.hasVersionOf)
	if at := slices.IndexFunc(own, d.hasTorchOf); at >= 0 {
		w.ofTorch = placeOf(own[at].Cell)
	}
	if d.Status == registry.JobUnreported {
		return w
	}
	if at := slices.IndexFunc(own, wasRunBy(v.Jobs.Known[d.JobID()], d.InstalledJob)); at >= 0 {
		w.ofCopy = placeOf(own[at].Cell)
	}
	return w
}

// exist says which of them there are.
func (w witnesses) exist() [2]bool { return [2]bool{w.ofTorch != place{}, w.ofCopy != place{}} }

// Covers is Deployment.Covers for a GPU whose agent has a job. As long as no cell raises a doubt, the surveys of later
// views answer it without sorting the cells again.
func (s *Survey) Covers(gpu *registry.GPU, has registry.InstalledJob, q Question) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	d, key := s.openLocked(gpu, has)
	if s.sortings[key].allClear != nil {
		return true
	}
	d.Cells = s.sortLocked(key)
	if d.Status == registry.JobChanged || d.HasDoubts() {
		return d.Covers(q)
	}
	records := s.listRecordsLocked(d)
	sorted := s.sortings[key]
	sorted.allClear = &allClear{keysAt: map[place][]registry.Key{}, witnesses: findWitnesses(s.view, d, records)}
	for _, r := range records {
		at := placeOf(r.Cell)
		sorted.allClear.keysAt[at] = append(sorted.allClear.keysAt[at], r.Key)
	}
	s.sortings[key] = sorted
	return true
}

// change is a record in two views. It is nil in one that does not survey it.
type change struct{ before, after *registry.Record }

// Next returns the survey of another view, which may be an older one. It keeps what the differences leave as it is.
func (s *Survey) Next(v registry.View) *Survey {
	next := NewSurvey(v)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sortings) == 0 || !keepsSweeps(s.view, v) {
		return next
	}
	changes := listChanges(s.view, v)
	next.sortings = maps.Clone(s.sortings)
	hasSameJobs := registry.Same(s.view.Jobs.Known, v.Jobs.Known)
	for key, sorted := range s.sortings {
		if !hasSameJobs && s.view.Jobs.Known[key.job] != v.Jobs.Known[key.job] {
			delete(next.sortings, key)
			continue
		}
		if own := changes[sorted.cellsOf]; len(own) > 0 {
			sorted.cells = nil
			sorted.allClear = sorted.renewAllClear(v, own)
			next.sortings[key] = sorted
		}
	}
	return next
}

// keepsSweeps reports whether a view has all sweeps of another, and the same of them are cancelled.
func keepsSweeps(old, v registry.View) bool {
	if registry.Same(old.Sweeps, v.Sweeps) {
		return true
	}
	for id, was := range old.Sweeps {
		is := v.Sweeps[id]
		if is == nil || is.Index != was.Index || is.Cancelled != was.Cancelled {
			return false
		}
	}
	return true
}

// listChanges returns those of the surveyed records.
func listChanges(old, v registry.View) map[jobOnPool][]change {
	changes := map[jobOnPool][]change{}
	for before, after := range v.Records.Since(old.Records) {
		c := change{}
		if isSurveyed(old, before) {
			c.before = before
		}
		if isSurveyed(v, after) {
			c.after = after
		}
		if r := cmp.Or(c.before, c.after); r != nil {
			key := jobOnPool{r.Key.Origin, r.Cell.GPU, r.Cell.Driver, jobKey(r.Cell.Workload)}
			changes[key] = append(changes[key], c)
		}
	}
	return changes
}

// renewAllClear returns nil unless the cells had no doubts, and are sure to have none in a view with some changes.
func (s sorting) renewAllClear(v registry.View, changes []change) *allClear {
	if s.allClear == nil {
		return nil
	}
	places := map[place]bool{s.allClear.ofTorch: true, s.allClear.ofCopy: true}
	for _, c := range changes {
		isInBoth := c.before != nil && c.after != nil
		if !isInBoth || !slices.Equal(c.before.Sweeps, c.after.Sweeps) {
			return nil
		}
		places[placeOf(c.after.Cell)] = true
	}
	var records []*registry.Record
	for at := range places {
		records = append(records, lists.Map(s.allClear.keysAt[at], v.Records.Get)...)
	}
	if sortCells(v, s.deployment, s.earlier, records).HasDoubts() {
		return nil
	}
	found := findWitnesses(v, s.deployment, records)
	if found.exist() != s.allClear.exist() {
		return nil
	}
	return &allClear{keysAt: s.allClear.keysAt, witnesses: found}
}
