package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/replay"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Index groups the database's measurements and formulas by workload, GPU and driver, so that a lookup need not read
// them all. Each lookup first applies the differences from the database snapshot that the index saw last, even if that
// snapshot was newer. The zero value is ready to use, and safe for concurrent use.
type Index struct {
	streams  cache.Cache[streamKey, fitting]
	verdicts cache.Cache[trustKey, bool]
	pools    poolCache
	// builtInReplays serves those who have no library, such as the readers of formulas.
	builtInReplays replay.Answers

	mu           sync.Mutex // guards the fields below, and the contents of subjects
	records      registry.Records
	sweeps       map[proto.MatrixID]*registry.Sweep
	coefficients map[registry.GroupKey]*registry.CoefficientSet
	subjects     map[workloadKey]map[variantKey]*known
}

// The index has two levels of keys: the workload, which every lookup names, and the rest.
type (
	workloadKey struct {
		origin proto.Origin
		name   string
	}
	variantKey struct {
		gpu, driver, params, programEnv string
		chunkSize                       int
	}
)

// settingsKey groups the measurements that share their environment variables and their kind of memory limit.
type settingsKey struct {
	env  string
	kind proto.QuotaKind
}

// keyOf turns a map into a string, for use as a map key. Different maps give different strings.
func keyOf(m map[string]string) string {
	if len(m) == 0 {
		return ""
	}
	return fmt.Sprintf("%q", m)
}

// known is an index entry: the measurements and formulas of one workload configuration on one GPU model and driver.
type known struct {
	// group names the workload, GPU and driver. It omits the CUDA and torch versions and the allocator settings.
	group proto.Group
	// cells holds the records with a measured or predicted memory need, or with an allocation trace. boundaries holds the
	// finished records among them. waiting counts the records that have no such result.
	cells      *cells
	boundaries map[settingsKey]*cells
	waiting    int
	failures   *cells                 // the records in which a run exceeded its quota
	unusual    *cells                 // the finished check runs, and the cells that do not fit the card
	stacks     map[stack]int          // counts the finished measurements
	inWork     int                    // counts the unfinished records
	sweeps     map[proto.MatrixID]int // counts the records by the sweep (batch of measurements) that asked for them
	sets       map[registry.GroupKey][]*formula
	// steps has every step that a finished measurement has had. Of each size, boundaries has only the finest.
	steps map[proto.Bytes]bool
}

// stack is the torch and CUDA of some cells, and their allocator settings.
type stack struct{ torch, cuda, env string }

// settled reports whether the entry has a finished measurement or a formula. Error messages list only such entries.
func (k *known) settled() bool { return len(k.sets) > 0 || len(k.boundaries) > 0 }

// answers reports whether the index entry has any usable result. A misconfigured job leaves an entry without results.
func (k *known) answers() bool { return len(k.sets) > 0 || k.cells != nil }

// followLocked updates the index to match a database snapshot, by applying the differences from the previous snapshot.
func (x *Index) followLocked(view registry.View) {
	if x.subjects == nil {
		x.subjects = map[workloadKey]map[variantKey]*known{}
	}
	for before, after := range view.Records.Since(x.records) {
		before = inForce(before)
		after = inForce(after)
		r := cmp.Or(after, before)
		if r == nil {
			continue
		}
		x.changeLocked(r.Key.Origin, r.Group(), func(k *known) {
			k.file(before, -1, (*cells).without)
			k.file(after, 1, (*cells).with)
			k.keepFinest(r)
		})
	}
	if x.records, x.sweeps = view.Records, view.Sweeps; registry.Same(view.Coefficients, x.coefficients) {
		return
	}
	for key, set := range x.coefficients {
		if view.Coefficients[key] != set && len(set.Models) > 0 {
			x.changeLocked(key.Origin, set.Models[0].Group, func(k *known) { delete(k.sets, key) })
		}
	}
	for key, set := range view.Coefficients {
		if x.coefficients[key] != set && len(set.Models) > 0 {
			x.changeLocked(key.Origin, set.Models[0].Group, func(k *known) { k.sets[key] = formulasOf(set) })
		}
	}
	x.coefficients = view.Coefficients
}

// inForce returns the measurement of a cell that answers rest on. It is nil for nil, and for the cell of a spot check.
func inForce(r *registry.Record) *registry.Record {
	if r == nil || r.Recheck != nil {
		return nil
	}
	return r.InForce()
}

func keysOf(origin proto.Origin, g proto.Group) (workloadKey, variantKey) {
	return workloadKey{origin, g.Workload.Name}, variantKey{g.GPU, g.Driver, keyOf(g.Workload.Params), keyOf(proto.Cell{Env: g.Env}.ProgramEnv()), g.ChunkSize}
}

// changeLocked applies a change to the index entry for a workload, GPU and driver. It creates the entry if needed, and
// deletes the entry once it is empty.
func (x *Index) changeLocked(origin proto.Origin, g proto.Group, change func(*known)) {
	workload, variant := keysOf(origin, g)
	if x.subjects[workload] == nil {
		x.subjects[workload] = map[variantKey]*known{}
	}
	k := x.subjects[workload][variant]
	if k == nil {
		g.Env, g.CUDA, g.Torch = proto.Cell{Env: g.Env}.ProgramEnv(), "", ""
		k = &known{group: g, stacks: map[stack]int{}, sweeps: map[proto.MatrixID]int{}, boundaries: map[settingsKey]*cells{}, sets: map[registry.GroupKey][]*formula{}}
		k.steps = map[proto.Bytes]bool{}
		x.subjects[workload][variant] = k
	}
	if change(k); !k.answers() && k.waiting == 0 {
		delete(x.subjects[workload], variant)
	}
}

// file adds a record to the index entry (by = 1) or removes it (by = -1). The move function must likewise insert into
// or delete from a tree. A nil record is ignored.
func (k *known) file(r *registry.Record, by int, move func(*cells, *registry.Record) *cells) {
	if r == nil {
		return
	}
	if r.Settled == nil {
		k.inWork += by
	}
	if highestFailureOf(r, "") > 0 {
		k.failures = move(k.failures, r)
	}
	if r.Check != nil && r.Settled != nil || r.FilledCard() != nil {
		k.unusual = move(k.unusual, r)
	}
	settled := boundaryOf(r) > 0
	if !settled && r.Recording() == nil && (r.Prediction == nil || r.Prediction.Refused != "") {
		k.waiting += by
		return
	}
	for _, id := range r.Sweeps {
		if k.sweeps[id] += by; k.sweeps[id] == 0 {
			delete(k.sweeps, id)
		}
	}
	if k.cells = move(k.cells, r); settled {
		key := settingsKey{keyOf(r.Cell.Env), r.Cell.QuotaKind}
		if k.boundaries[key] = move(k.boundaries[key], r); k.boundaries[key] == nil {
			delete(k.boundaries, key)
		}
		k.steps[r.Cell.Step] = true
		g := r.Group()
		at := stack{g.Torch, g.CUDA, key.env}
		if k.stacks[at] += by; k.stacks[at] == 0 {
			delete(k.stacks, at)
		}
	}
}

// keepFinest files the finished measurements of a record's size again, without those that a finer one supersedes.
func (k *known) keepFinest(changed *registry.Record) {
	if len(k.steps) < 2 {
		return
	}
	here := slices.Collect(k.cells.seal().in(atSize(changed.Cell.SeqLen, changed.Cell.Batch)))
	for _, r := range here {
		if boundaryOf(r) == 0 {
			continue
		}
		key := settingsKey{keyOf(r.Cell.Env), r.Cell.QuotaKind}
		if isSuperseded(r, here) {
			k.boundaries[key] = k.boundaries[key].without(r)
		} else {
			k.boundaries[key] = k.boundaries[key].with(r)
		}
	}
}

// isSuperseded reports whether one of the records has the same size as r, and was measured in finer steps.
func isSuperseded(r *registry.Record, records []*registry.Record) bool {
	return slices.ContainsFunc(records, func(fine *registry.Record) bool { return fine.Supersedes(r) })
}

// allLocked returns the index entries of one origin (measured, simulated or imported). The caller must hold the lock.
func (x *Index) allLocked(origin proto.Origin) (out []*known) {
	for workload, variants := range x.subjects {
		if workload.origin == origin {
			out = slices.AppendSeq(out, maps.Values(variants))
		}
	}
	return out
}

// listLocked returns the index entries of one workload. The caller must hold the lock.
func (x *Index) listLocked(origin proto.Origin, workload string) []*known {
	return slices.Collect(maps.Values(x.subjects[workloadKey{origin, workload}]))
}

// scope returns a snapshot of an index entry's results for one job. The snapshot can be read without the index's lock.
func (k *known) scope(q answer.Question) scope {
	s := scope{subject: q.Subject, facts: k.cells.seal().summary()}
	s.results = results{inWork: k.inWork > 0, cells: k.cells, boundaries: k.boundaries[settingsKey{keyOf(q.Env), q.Kind}].seal()}
	env := keyOf(q.Env)
	for _, kind := range append([]proto.QuotaKind{q.Kind}, proto.QuotaKinds()...) {
		s.measured = cmp.Or(s.measured, k.boundaries[settingsKey{env, kind}].seal())
	}
	s.reference = cmp.Or(k.boundaries[settingsKey{env, proto.QuotaAllocator}], k.boundaries[settingsKey{keyOf(k.group.Env), proto.QuotaAllocator}], s.measured).seal()
	s.standIns = [...]*cells{
		k.boundaries[settingsKey{keyOf(k.group.Env), proto.QuotaAllocator}].seal(),
		k.boundaries[settingsKey{env, proto.QuotaDevice}].seal(),
		k.boundaries[settingsKey{env, proto.QuotaProcess}].seal(),
	}
	s.failures, s.unusual = k.failures.seal(), k.unusual.seal()
	s.stacks = slices.SortedFunc(maps.Keys(k.stacks), func(a, b stack) int { return cmp.Or(cmp.Compare(b.torch, a.torch), cmp.Compare(b.cuda, a.cuda)) })
	s.hasOwnTorch = slices.ContainsFunc(s.stacks, func(at stack) bool { return at.env == env && answer.IsVersion(at.torch, cmp.Or(q.Torch, s.torch())) })
	if run := s.facts.weights; run != nil {
		s.weights = *run.Meters.Weights
	}
	s.subject.GPU, s.subject.Driver, s.subject.Params = k.group.GPU, k.group.Driver, k.group.Workload.Params
	if s.subject.Env == nil {
		s.subject.Env = map[string]string{}
	}
	for _, key := range slices.SortedFunc(maps.Keys(k.sets), registry.GroupKey.Compare) {
		if set := k.sets[key]; maps.Equal(set[0].Group.Env, q.Env) {
			s.formulas = append(s.formulas, set...)
		}
	}
	return s
}
