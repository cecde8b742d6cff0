package web

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	variants "github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// subject is a workload on one stack, as questions name it: all of a cell but its
// length and batch.
type subject struct {
	// Query are the parameters that the API takes for it.
	Query url.Values
	Name  string
	// Swept is its driver or, if it is for all drivers, the newest under which it has results.
	Swept string
	// Lengths and Batches are what cells of it were settled at.
	Lengths, Batches [2]int
	// Kind is set where imported runs answer for one kind of quota only.
	Kind proto.QuotaKind
}

// Key is the subject in an address.
func (s subject) Key() string { return s.Query.Encode() }

// Folds is whether its inputs are known to be proteins.
func (s subject) Folds() bool { return cmp.Or(s.Query.Get("workload"), "esmfold") == "esmfold" }

// sameBut is whether two subjects differ in these parameters at most.
func (s subject) sameBut(o subject, names ...string) bool {
	a, b := maps.Clone(s.Query), maps.Clone(o.Query)
	for _, name := range names {
		a.Del(name)
		b.Del(name)
	}
	return maps.EqualFunc(a, b, slices.Equal)
}

// importedSubjects are those that have curves and no cells, by key.
func importedSubjects(curves []proto.Coefficients) map[string]*subject {
	found := map[string]*subject{}
	for _, c := range curves {
		kind, answers := map[fit.Target]proto.QuotaKind{fit.Reserved: proto.QuotaAllocator, fit.Process: proto.QuotaDevice}[fit.Target(c.Target)]
		if !answers {
			continue
		}
		s := newSubject(groupCell(c))
		s.Lengths = c.Domain.SeqLen
		s.Batches = c.Domain.Batch
		s.Kind = kind
		if found[s.Key()] == nil || kind == proto.QuotaDevice {
			found[s.Key()] = s
		}
	}
	return found
}

// newSubject returns the subject of a cell, with that cell's sizes.
func newSubject(c proto.CellReport) *subject {
	return &subject{Query: subjectQuery(c), Name: subjectName(c), Swept: c.Driver,
		Lengths: [2]int{c.SeqLen, c.SeqLen}, Batches: [2]int{c.Batch, c.Batch}}
}

// forAllDrivers returns the subject whose answers hold under every driver that the GPUs of its model have.
func (s subject) forAllDrivers() *subject {
	s.Query = maps.Clone(s.Query)
	s.Query.Set("driver", answer.AllDrivers)
	s.Name = strings.Replace(s.Name, " · driver "+s.Swept, " · all drivers", 1)
	return &s
}

func (s subject) isForAllDrivers() bool { return s.Query.Get("driver") == answer.AllDrivers }

// widen adds a subject, or extends the one with its key to its sizes and driver.
func widen(found map[string]*subject, add *subject) {
	s := cmp.Or(found[add.Key()], add)
	found[add.Key()] = s
	s.Lengths = [2]int{min(s.Lengths[0], add.Lengths[0]), max(s.Lengths[1], add.Lengths[1])}
	s.Batches = [2]int{min(s.Batches[0], add.Batches[0]), max(s.Batches[1], add.Batches[1])}
	if compareDrivers(add.Swept, s.Swept) < 0 {
		s.Swept = add.Swept
	}
}

// compareDrivers puts real drivers before virtual ones, and then the newest first.
func compareDrivers(a, b string) int {
	return cmp.Or(trueFirst(!diff.IsVirtual(a), !diff.IsVirtual(b)), lists.CompareNatural(b, a))
}

// subjectsOf lists what boundaries and imported curves tell of, in the order of compareSubjects.
func subjectsOf(cells []api.BoundaryEntry, imported []proto.Coefficients) []subject {
	found := importedSubjects(imported)
	for _, c := range cells {
		if c.Boundary.Boundary == 0 { // it failed, and says nothing of others
			continue
		}
		own := newSubject(c.CellReport)
		widen(found, own.forAllDrivers())
		widen(found, own)
	}
	out := lists.Map(slices.Sorted(maps.Keys(found)), func(key string) subject { return *found[key] })
	tellApart(out)
	slices.SortStableFunc(out, compareSubjects)
	return out
}

// compareSubjects puts first what a page should open on: measured results, a real card, all drivers or
// else the newest, and default settings.
func compareSubjects(a, b subject) int {
	x, y := a.Query, b.Query
	origins := []string{string(proto.OriginMeasured), string(proto.OriginImported), string(proto.OriginSimulated)}
	return cmp.Or(slices.Index(origins, x.Get("origin"))-slices.Index(origins, y.Get("origin")),
		trueFirst(!diff.IsVirtual(a.Swept), !diff.IsVirtual(b.Swept)),
		cmp.Compare(x.Get("gpu"), y.Get("gpu")), trueFirst(a.isForAllDrivers(), b.isForAllDrivers()),
		lists.CompareNatural(y.Get("driver"), x.Get("driver")),
		len(x["env"])-len(y["env"]), trueFirst(!x.Has("chunk_size"), !y.Has("chunk_size")), cmp.Compare(a.Name, b.Name))
}

// tellApart adds to equal names the parameters in which their subjects differ.
func tellApart(all []subject) {
	byName := map[string][]subject{}
	for _, s := range all {
		byName[s.Name] = append(byName[s.Name], s)
	}
	for i, s := range all {
		for _, param := range s.Query["param"] {
			if slices.ContainsFunc(byName[s.Name], func(o subject) bool { return !slices.Contains(o.Query["param"], param) }) {
				all[i].Name += " · " + param
			}
		}
	}
}

// otherDrivers are those under which the subject's workload is known on its card.
func otherDrivers(own subject, all []subject) (drivers []string) {
	for _, s := range all {
		if s.Swept != own.Swept && !s.isForAllDrivers() && s.sameBut(own, "driver", "env") {
			drivers = lists.AddNew(drivers, s.Swept)
		}
	}
	return drivers
}

func subjectQuery(c proto.CellReport) url.Values {
	q := url.Values{"gpu": {c.GPU}, "driver": {c.Driver}, "workload": {c.Workload.Name}, "origin": {string(c.Origin)}}
	if c.ChunkSize > 0 {
		q.Set("chunk_size", fmt.Sprint(c.ChunkSize))
	}
	for parameter, pairs := range map[string]map[string]string{"param": c.Workload.Params, "env": c.Env} {
		for _, name := range slices.Sorted(maps.Keys(pairs)) {
			q.Add(parameter, name+"="+pairs[name])
		}
	}
	return q
}

func subjectName(c proto.CellReport) string {
	parts := []string{c.Workload.String()}
	if c.ChunkSize > 0 {
		parts = append(parts, fmt.Sprintf("chunk %d", c.ChunkSize))
	}
	if len(c.Env) > 0 {
		parts = append(parts, proto.EnvString(c.Env))
	}
	parts = append(parts, c.GPU, "driver "+c.Driver)
	if c.Origin != proto.OriginMeasured {
		parts = append(parts, string(c.Origin))
	}
	return strings.Join(parts, " · ")
}

// errNoSubject keeps a shared address from being answered for another workload.
var errNoSubject = errors.New("this fleet does not know the workload in this URL: choose one on the Home page")

// chosen is the subject that an address names, or the first if it names none.
func chosen(all []subject, key string) (subject, error) {
	for _, s := range all {
		if key == "" || s.Key() == key {
			return s, nil
		}
	}
	if key != "" {
		return subject{}, errNoSubject
	}
	return subject{}, nil
}

// nameJob names a workload with the parameters that its name does not imply.
func nameJob(w proto.Workload) string {
	if params := variants.Describe(w.WithoutVersion()); params != "" {
		return fmt.Sprintf("%s with %.200s", w, params)
	}
	return w.String()
}
