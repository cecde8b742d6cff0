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
	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// subject is a workload on one stack, as questions name it: all of a cell but its
// length and batch.
type subject struct {
	// Query are the parameters that the API takes for it.
	Query url.Values
	Name  string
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
		s := &subject{Query: subjectQuery(groupCell(c)), Name: subjectName(groupCell(c)), Lengths: c.Domain.SeqLen, Batches: c.Domain.Batch, Kind: kind}
		if found[s.Key()] == nil || kind == proto.QuotaDevice {
			found[s.Key()] = s
		}
	}
	return found
}

// subjectsOf lists what boundaries and imported curves tell of, in the order of compareSubjects.
func subjectsOf(cells []api.BoundaryEntry, imported []proto.Coefficients) []subject {
	found := importedSubjects(imported)
	for _, c := range cells {
		if c.Boundary.Boundary == 0 { // it failed, and says nothing of others
			continue
		}
		q := subjectQuery(c.CellReport)
		s := found[q.Encode()]
		if s == nil {
			s = &subject{Query: q, Name: subjectName(c.CellReport), Lengths: [2]int{c.SeqLen, c.SeqLen}, Batches: [2]int{c.Batch, c.Batch}}
			found[q.Encode()] = s
		}
		s.Lengths = [2]int{min(s.Lengths[0], c.SeqLen), max(s.Lengths[1], c.SeqLen)}
		s.Batches = [2]int{min(s.Batches[0], c.Batch), max(s.Batches[1], c.Batch)}
	}
	out := lists.Map(slices.Sorted(maps.Keys(found)), func(key string) subject { return *found[key] })
	tellApart(out)
	slices.SortStableFunc(out, compareSubjects)
	return out
}

// compareSubjects puts first what a page should open on: measured results, a real card, its newest driver,
// and default settings.
func compareSubjects(a, b subject) int {
	x, y := a.Query, b.Query
	origins := []string{string(proto.OriginMeasured), string(proto.OriginImported), string(proto.OriginSimulated)}
	return cmp.Or(slices.Index(origins, x.Get("origin"))-slices.Index(origins, y.Get("origin")),
		trueFirst(!diff.IsVirtual(x.Get("driver")), !diff.IsVirtual(y.Get("driver"))),
		cmp.Compare(x.Get("gpu"), y.Get("gpu")), lists.CompareNatural(y.Get("driver"), x.Get("driver")),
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
		if d := s.Query.Get("driver"); d != own.Query.Get("driver") && s.sameBut(own, "driver", "env") && !slices.Contains(drivers, d) {
			drivers = append(drivers, d)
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
