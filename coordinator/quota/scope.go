package quota

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// scope is what is known of one subject: one origin, workload, stack, chunk size
// and environment but for the allocator's own variables. Quota kinds, lengths,
// batches and allocator settings are all in it.
type scope struct {
	subject Subject
	// cells are its records that answer anything, boundaries the settled ones of
	// exactly the question's environment and kind.
	cells, boundaries *cells
	// borrowed is the card and driver that were asked about, where these are
	// another's.
	borrowed string
	// otherCard is whether the asked card is not the one that answers.
	otherCard bool
	// inWork is whether a sweep is still at any of its cells.
	inWork bool
	// sets are the coefficients of exactly the question's environment.
	sets []*fittedSet
	// drivers is set for a question about several drivers.
	drivers *driverScopes
	// model is the built-in memory model; nil where a fleet answers.
	model *workloads.Model
	job   jobStack
}

// index locks the index at the adviser's view; the caller unlocks it.
func (a *Adviser) index() *Index {
	if a.Index == nil {
		a.Index = &Index{}
	}
	a.Index.mu.Lock()
	a.Index.followLocked(a.View)
	return a.Index
}

// origins in the order in which they are asked where the question names none.
func origins() []proto.Origin {
	return []proto.Origin{proto.OriginMeasured, proto.OriginSimulated, proto.OriginImported}
}

// resolve validates a question, fills in its origin and finds what it rests on.
// Every error is a *Refusal.
func (a *Adviser) resolve(q Question) (Question, scope, error) {
	if err := q.Validate(); err != nil {
		return q, scope{}, err
	}
	q = a.withOrigin(q)
	s, err := a.scopeOf(q)
	return q, s, err
}

// withOrigin is the question with its origin: the first that answers anything of
// the workload. Where measured numbers exist, no other is asked.
func (a *Adviser) withOrigin(q Question) Question {
	if q.Origin != "" {
		return q
	}
	x := a.index()
	defer x.mu.Unlock()
	for _, origin := range origins() {
		if x.answering[nameKey{origin, q.Workload}] > 0 {
			q.Origin = origin
			return q
		}
	}
	q.Origin = proto.OriginMeasured
	return q
}

// scopeOf is what a question rests on. Every error is a *Refusal.
func (a *Adviser) scopeOf(q Question) (scope, error) {
	if q.namesSeveralDrivers() {
		s, err := a.scopeOfDrivers(q)
		s.job = jobStackOf(q)
		return s, err
	}
	find := a.narrowed
	if a.Carried && q.Origin == proto.OriginMeasured {
		find = a.builtInScope
	}
	s, err := find(q)
	if err != nil {
		return s, err
	}
	s.job = jobStackOf(q)
	_, err = s.reading()
	return s, refuseSettings(err)
}

// narrowed narrows a view down to the question's subject. What answers nothing
// counts only where nothing else is left: the refusal then says to wait.
func (a *Adviser) narrowed(q Question) (scope, error) {
	x := a.index()
	defer x.mu.Unlock()
	if k := x.findLocked(q); k != nil {
		return k.scope(q), nil
	}
	all := x.allLocked(q.Origin)
	s, err := x.narrowLocked(slices.DeleteFunc(slices.Clone(all), func(k *known) bool { return !k.answers() }), q)
	if err != nil {
		if waiting, none := x.narrowLocked(all, q); none == nil {
			return waiting, nil
		}
	}
	if asked := q.describeStack(); err != nil && a.Carried && asked != "" {
		otherCard := q.GPU != "" && len(ofGPU(all, q.GPU)) == 0
		q.GPU, q.Driver = "", ""
		if near, none := x.narrowLocked(all, q); none == nil {
			near.borrowed, near.otherCard = asked, otherCard
			return near, nil
		}
	}
	return s, err
}

// describeStack names the GPU and driver that a question asks about; empty for neither.
func (q Question) describeStack() string { return strings.TrimSpace(q.GPU + " " + q.Driver) }

// findLocked is the one subject that answers a question, without a look at other
// workloads, chunk sizes and environments; nil where narrowLocked must say more.
func (x *Index) findLocked(q Question) *known {
	var left []*known
	exact := q.GPU != "" && x.gpus[nameKey{q.Origin, q.GPU}] > 0
	for stack, k := range x.subjects[runKey{nameKey{q.Origin, q.Workload}, q.ChunkSize, keyOf(proto.Cell{Env: q.Env}.ProgramEnv())}] {
		if (q.Driver == "" || q.Driver == stack.driver) && (!exact || q.GPU == stack.gpu) && k.answers() && hasParams(k.group.Workload, q.Params) {
			left = append(left, k)
		}
	}
	if q.GPU != "" {
		left = ofGPU(left, q.GPU)
	}
	if left = x.currentLocked(left); len(left) != 1 {
		return nil
	}
	return left[0]
}

// currentLocked is the one of the newest sweep, where all are texts of one command on
// one stack: an edited command takes the place of the old one. Else it is all.
func (x *Index) currentLocked(all []*known) []*known {
	current, newest := all, uint64(0)
	for i, k := range all {
		if _, command := k.group.Workload.Command(); !command || k.group.GPU != all[0].group.GPU || k.group.Driver != all[0].group.Driver {
			return all
		}
		for id := range k.sweeps {
			if s := x.sweeps[id]; s != nil && !s.Cancelled && s.Index > newest {
				current, newest = all[i:i+1], s.Index
			}
		}
	}
	return current
}

// narrowLocked says at which word of the question nothing was left.
func (x *Index) narrowLocked(all []*known, q Question) (scope, error) {
	if len(all) == 0 {
		return scope{}, refusef(NotCovered, "no %s sweep has run: submit a matrix first%s", q.Origin, x.elsewhereLocked(q))
	}
	left := slices.DeleteFunc(slices.Clone(all), func(k *known) bool { return k.group.Workload.Name != q.Workload })
	if len(left) == 0 {
		return scope{}, refusef(NotCovered, "no %s sweep covers workload %s; workloads covered: %s%s", q.Origin,
			q.Workload, namesOf(all, func(k *known) string { return k.group.Workload.Name }), x.elsewhereLocked(q))
	}
	left, err := withParams(left, q)
	if err != nil {
		return scope{}, err
	}
	if q.Driver != "" {
		of := slices.DeleteFunc(slices.Clone(left), func(k *known) bool { return k.group.Driver != q.Driver })
		if len(of) == 0 {
			return scope{}, refusef(UnknownDriver, "driver %s is not known to any %s sweep of %s; drivers covered: %s%s", q.Driver, q.Origin, q.Workload,
				namesOf(left, driverOf), x.elsewhereLocked(q))
		}
		left = of
	}
	if q.GPU != "" {
		of := ofGPU(left, q.GPU)
		if len(of) == 0 {
			hint := x.elsewhereLocked(q)
			if card, ok := cards.Lookup(q.GPU); ok {
				hint += fmt.Sprintf("; for an estimate, name one of those and give card_memory %q", card.Name)
			}
			return scope{}, refusef(NotCovered, "no %s sweep covers GPU %q; GPUs covered: %s%s", q.Origin, q.GPU,
				namesOf(left, func(k *known) string { return k.group.GPU }), hint)
		}
		left = of
	}
	env := proto.Cell{Env: q.Env}.ProgramEnv()
	of := slices.DeleteFunc(slices.Clone(left), func(k *known) bool {
		return k.group.ChunkSize != q.ChunkSize || !maps.Equal(k.group.Env, env)
	})
	if len(of) == 0 {
		return scope{}, refusef(NotCovered, "no %s sweep covers chunk size %d%s; covered: %s%s", q.Origin, q.ChunkSize, withEnv(env),
			namesOf(left, func(k *known) string {
				return fmt.Sprintf("chunk size %d%s", k.group.ChunkSize, withEnv(k.group.Env))
			}), x.elsewhereLocked(q))
	}
	return oneOf(of, q)
}

// ofGPU is what is known of a card by its name, or by a part of it that people
// use: H200 for NVIDIA H200.
func ofGPU(all []*known, name string) []*known {
	of := func(is func(gpu string) bool) []*known {
		return slices.DeleteFunc(slices.Clone(all), func(k *known) bool { return !is(k.group.GPU) })
	}
	if exact := of(func(gpu string) bool { return gpu == name }); len(exact) > 0 {
		return exact
	}
	words := strings.Fields(strings.ToLower(name))
	return of(func(gpu string) bool {
		parts := strings.FieldsFunc(strings.ToLower(gpu), func(r rune) bool { return r == ' ' || r == '-' })
		return len(words) > 0 && !slices.ContainsFunc(words, func(w string) bool { return !slices.Contains(parts, w) })
	})
}

// oneOf refuses to answer for numbers that have nothing to do with each other.
func oneOf(left []*known, q Question) (scope, error) {
	stacks, variants := map[string]bool{}, map[string]bool{}
	for _, k := range left {
		stacks[k.group.GPU+" under driver "+k.group.Driver] = true
		variants[proto.EnvString(k.group.Workload.Params)] = true
	}
	if len(stacks) > 1 {
		return scope{}, refusef(Ambiguous, "several GPUs or drivers are known (%s): name one with gpu and driver; the driver \"all\" gives a quota that is safe under each", strings.ReplaceAll(sortedKeys(stacks), ", ", "; "))
	}
	if left = preferDefaults(left, q); len(left) > 1 {
		return scope{}, refusef(Ambiguous, "several variants of workload %s are known (%s): name one with param", q.Workload,
			strings.ReplaceAll(sortedKeys(variants), ", ", "; "))
	}
	return left[0].scope(q), nil
}

// cell is the question's cell, on the given grid.
func (s scope) cell(q Question, step proto.Bytes) proto.Cell {
	return proto.Cell{Workload: proto.Workload{Name: s.subject.Workload, Params: s.subject.Params}, GPU: s.subject.GPU, Driver: s.subject.Driver,
		SeqLen: q.SeqLen, Batch: q.Batch, ChunkSize: q.ChunkSize, Env: s.subject.Env, QuotaKind: q.Kind, Step: step}
}

// remedy is what to do about a question that nothing answers.
func (s scope) remedy(origin proto.Origin) string {
	switch {
	case origin == proto.OriginImported:
		return "import runs of several lengths with these settings"
	case s.inWork:
		return "wait until the sweep has finished, or add lengths to the matrix"
	}
	return "no sweep is working on it: submit a matrix that has it, or see in matrix status why its cells failed"
}

func driverOf(k *known) string { return k.group.Driver }

// namesOf lists what the settled ones have of something.
func namesOf(all []*known, name func(*known) string) string {
	set := map[string]bool{}
	for _, k := range all {
		if k.settled() {
			set[name(k)] = true
		}
	}
	if len(set) == 0 {
		return "none, as no cell has finished yet"
	}
	return sortedKeys(set)
}

// elsewhere names the origins that know the workload under other names than the
// one asked for; empty for none. Origins never mix, so it is only a hint.
func (a *Adviser) elsewhere(q Question) string {
	x := a.index()
	defer x.mu.Unlock()
	return x.elsewhereLocked(q)
}

func (x *Index) elsewhereLocked(q Question) string {
	hint := ""
	for _, origin := range origins() {
		if origin == q.Origin || x.answering[nameKey{origin, q.Workload}] == 0 {
			continue
		}
		drivers := map[string]bool{}
		for _, k := range x.allLocked(origin) {
			if k.settled() && k.group.Workload.Name == q.Workload && (q.Driver == "" || k.group.Driver == q.Driver) {
				drivers[k.group.Driver] = true
			}
		}
		delete(drivers, "")
		if len(drivers) > 0 {
			hint += fmt.Sprintf("; %s has drivers %s: ask with origin %s", origin, sortedKeys(drivers), origin)
		}
	}
	return hint
}

// withEnv shows an environment behind another word; empty for none.
func withEnv(env map[string]string) string {
	if len(env) == 0 {
		return ""
	}
	return " with " + proto.EnvString(env)
}
