package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/cache"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Index groups a registry's records and formulas by workload, GPU and driver, so that a question need not read them all.
// Before each question it applies the changes since the last view that it saw, which may also be a newer view. The zero
// value is ready, and safe for concurrent use.
type Index struct {
	streams  cache.Cache[streamKey, fitting]
	verdicts cache.Cache[trustKey, bool]

	mu           sync.Mutex // guards the fields below, and the contents of subjects
	records      registry.Records
	sweeps       map[proto.MatrixID]*registry.Sweep
	coefficients map[registry.GroupKey]*registry.CoefficientSet
	subjects     map[runKey]map[stackKey]*known
	// answering counts the subjects with usable results for each workload name, and gpus counts them for each GPU name.
	answering, gpus map[nameKey]int
}

// A subject is found by two keys. runKey holds the fields that every question gives, and stackKey those that a question
// may leave out.
type (
	runKey struct {
		nameKey
		chunkSize  int
		programEnv string
	}
	stackKey struct{ gpu, driver, params string }
	nameKey  struct {
		origin proto.Origin
		name   string
	}
)

// settingsKey identifies the records with the same environment variables and the same kind of quota.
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

// known holds the records and formulas of one subject: a workload with its parameters and chunk size, on one GPU model
// and driver.
type known struct {
	// group describes the subject. It leaves out the CUDA and torch versions, and the allocator's environment variables.
	group proto.Group
	// cells holds the records that have a boundary, a recording or a prediction. boundaries holds the finished ones
	// among them. waiting counts all other records.
	cells      *cells
	boundaries map[settingsKey]*cells
	waiting    int
	failures   *cells                 // the records in which a run ran out of memory under a quota
	inWork     int                    // counts the unfinished records
	sweeps     map[proto.MatrixID]int // counts the cells that each sweep has here
	sets       map[registry.GroupKey]*fittedSet
}

// settled reports whether the subject has a finished cell or a formula. Error messages list only such subjects as
// covered.
func (k *known) settled() bool { return len(k.sets) > 0 || len(k.boundaries) > 0 }

// answers reports whether the subject has any result to answer from. A matrix with a typing mistake leaves a subject
// without results.
func (k *known) answers() bool { return len(k.sets) > 0 || k.cells != nil }

// fittedSet holds the stored formulas of one group. decoded has a function for each formula that decodes it on first
// use.
type fittedSet struct {
	*registry.CoefficientSet
	decoded []func() (fit.Model, error)
	caps    func() []*capFormula
}

// followLocked updates the index with the differences between the last view that it saw and this one.
func (x *Index) followLocked(view registry.View) {
	if x.subjects == nil {
		x.subjects, x.answering, x.gpus = map[runKey]map[stackKey]*known{}, map[nameKey]int{}, map[nameKey]int{}
	}
	for before, after := range view.Records.Since(x.records) {
		r := after
		if r == nil {
			r = before
		}
		x.changeLocked(r.Key.Origin, r.Group(), func(k *known) {
			k.file(before, -1, (*cells).without)
			k.file(after, 1, (*cells).with)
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
			fitted := &fittedSet{CoefficientSet: set}
			fitted.caps = sync.OnceValue(func() []*capFormula { return decodeCaps(fitted) })
			for _, c := range set.Models {
				fitted.decoded = append(fitted.decoded, sync.OnceValues(func() (fit.Model, error) { return ModelOf(c) }))
			}
			x.changeLocked(key.Origin, set.Models[0].Group, func(k *known) { k.sets[key] = fitted })
		}
	}
	x.coefficients = view.Coefficients
}

// changeLocked calls change on the subject that a group belongs to. It creates the subject if needed, and deletes it
// once it is empty.
func (x *Index) changeLocked(origin proto.Origin, g proto.Group, change func(*known)) {
	g.Env, g.CUDA, g.Torch = proto.Cell{Env: g.Env}.ProgramEnv(), "", ""
	run, stack := runKey{nameKey{origin, g.Workload.Name}, g.ChunkSize, keyOf(g.Env)}, stackKey{g.GPU, g.Driver, keyOf(g.Workload.Params)}
	if x.subjects[run] == nil {
		x.subjects[run] = map[stackKey]*known{}
	}
	k := x.subjects[run][stack]
	if k == nil {
		k = &known{group: g, sweeps: map[proto.MatrixID]int{}, boundaries: map[settingsKey]*cells{}, sets: map[registry.GroupKey]*fittedSet{}}
		x.subjects[run][stack] = k
	}
	answered := k.answers()
	if change(k); answered != k.answers() {
		by := 1
		if answered {
			by = -1
		}
		x.answering[run.nameKey] += by
		x.gpus[nameKey{origin, g.GPU}] += by
	}
	if !k.answers() && k.waiting == 0 {
		delete(x.subjects[run], stack)
	}
}

// file adds a record to the subject if by is 1, and removes it if by is -1. move does the same to one tree of cells. A
// nil record is ignored.
func (k *known) file(r *registry.Record, by int, move func(*cells, entry) *cells) {
	if r == nil {
		return
	}
	if r.Settled == nil {
		k.inWork += by
	}
	if highestFailureOf(r, "") > 0 {
		k.failures = move(k.failures, entryOf(r))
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
	e := entryOf(r)
	if k.cells = move(k.cells, e); settled {
		key := settingsKey{keyOf(r.Cell.Env), r.Cell.QuotaKind}
		if k.boundaries[key] = move(k.boundaries[key], e); k.boundaries[key] == nil {
			delete(k.boundaries, key)
		}
	}
}

// allLocked returns all subjects whose results have this origin, unsorted. The caller must hold the lock.
func (x *Index) allLocked(origin proto.Origin) []*known {
	var out []*known
	for run, stacks := range x.subjects {
		if run.origin == origin {
			out = slices.AppendSeq(out, maps.Values(stacks))
		}
	}
	return out
}

// scope returns a snapshot of the subject's results for a question. The snapshot can be read without the index's lock.
func (k *known) scope(q answer.Question) scope {
	s := scope{subject: q.Subject, facts: k.cells.seal().summary()}
	s.results = results{inWork: k.inWork > 0, cells: k.cells, boundaries: k.boundaries[settingsKey{keyOf(q.Env), q.Kind}].seal()}
	defaults := settingsKey{keyOf(k.group.Env), proto.QuotaAllocator}
	s.failures, s.reference = k.failures.seal(), cmp.Or(k.boundaries[settingsKey{keyOf(q.Env), proto.QuotaAllocator}], k.boundaries[defaults]).seal()
	if run := s.facts.weights; run != nil {
		s.weights = *run.Meters.Weights
	}
	s.subject.GPU, s.subject.Driver, s.subject.Params = k.group.GPU, k.group.Driver, k.group.Workload.Params
	if s.subject.Env == nil {
		s.subject.Env = map[string]string{}
	}
	for _, set := range k.sets {
		if maps.Equal(set.Models[0].Group.Env, q.Env) {
			s.sets = append(s.sets, set)
		}
	}
	slices.SortFunc(s.sets, func(a, b *fittedSet) int { return a.Key.Compare(b.Key) })
	return s
}
