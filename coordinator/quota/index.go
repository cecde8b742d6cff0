package quota

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/cache"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Index keeps a registry's records and coefficients by subject, so that a question
// costs the logarithm of what its subject has, and what has changed since the last
// question. It follows whichever view it is asked about, older ones too, and changes
// no answer. The zero value is ready and safe for concurrent use.
type Index struct {
	streams cache.Cache[streamKey, held]

	mu           sync.Mutex // guards all below, and every known
	records      registry.Records
	sweeps       map[proto.MatrixID]*registry.Sweep
	coefficients map[registry.GroupKey]*registry.CoefficientSet
	subjects     map[runKey]map[stackKey]*known
	// answering counts the subjects that answer: of a workload, and of a GPU.
	answering, gpus map[nameKey]int
}

// runKey is what every question says of its subject, stackKey what it may leave out.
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

// settingsKey is an environment with a kind of quota.
type settingsKey struct {
	env  string
	kind proto.QuotaKind
}

// keyOf is a text that two maps share only if they are equal.
func keyOf(m map[string]string) string {
	if len(m) == 0 {
		return ""
	}
	return fmt.Sprintf("%q", m)
}

// known is what a view knows of one subject.
type known struct {
	// group has no versions, and no variable of the allocator.
	group proto.Group
	// cells are the records that a question can rest on, boundaries the settled ones
	// among them. Of the others, which nobody has run, waiting is the count.
	cells      *cells
	boundaries map[settingsKey]*cells
	waiting    int
	inWork     int                    // records that have not settled
	sweeps     map[proto.MatrixID]int // counts cells
	sets       map[registry.GroupKey]*fittedSet
}

// settled is whether it has a result: coverage counts nothing else.
func (k *known) settled() bool { return len(k.sets) > 0 || len(k.boundaries) > 0 }

// answers is whether a question can rest on it. A slip in a matrix does not.
func (k *known) answers() bool { return len(k.sets) > 0 || k.cells != nil }

// fittedSet is a set of coefficients with its models, each decoded at its first use.
type fittedSet struct {
	*registry.CoefficientSet
	decoded []func() (fit.Model, error)
}

// followLocked makes it the index of a view.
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
			for _, c := range set.Models {
				fitted.decoded = append(fitted.decoded, sync.OnceValues(func() (fit.Model, error) { return ModelOf(c) }))
			}
			x.changeLocked(key.Origin, set.Models[0].Group, func(k *known) { k.sets[key] = fitted })
		}
	}
	x.coefficients = view.Coefficients
}

// changeLocked changes what is known of a group's subject, which is there as long as
// anything is known of it.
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

// file puts a record in or takes it out; nil is none.
func (k *known) file(r *registry.Record, by int, move func(*cells, entry) *cells) {
	if r == nil {
		return
	}
	if r.Settled == nil {
		k.inWork += by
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

// allLocked lists the subjects of an origin, in no order.
func (x *Index) allLocked(origin proto.Origin) []*known {
	var out []*known
	for run, stacks := range x.subjects {
		if run.origin == origin {
			out = slices.AppendSeq(out, maps.Values(stacks))
		}
	}
	return out
}

// scope is what a question reads of a subject, and needs no lock.
func (k *known) scope(q Question) scope {
	s := scope{subject: q.Subject, inWork: k.inWork > 0, cells: k.cells.seal(), boundaries: k.boundaries[settingsKey{keyOf(q.Env), q.Kind}].seal()}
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
