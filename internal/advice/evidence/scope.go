package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// scope holds all results for one workload, GPU, driver, chunk size and origin of data, across all lengths, batch
// sizes, kinds of memory limit and allocator settings. It is immutable, so it needs no lock.
type scope struct {
	source  Source
	subject answer.Subject
	results
	// facts summarizes the workload's runs. weights is the memory of its parameters and buffers, or 0 if unknown.
	facts   summary
	weights proto.Bytes
	// gpus are the fleet's GPUs of that model and driver, as they are now.
	gpus cover.Pool
	// borrowed names the job's GPU and driver if the measurements were made on a different GPU or driver.
	borrowed string
	// otherCard is true if the user named a GPU model that differs from the measured model.
	otherCard bool
	// onMeasuredGPU is true if the job is taken to run on the measured GPU model. Question.CardName overrides it.
	onMeasuredGPU bool
	// drivers holds the measurements under each driver version, if the user asked about several.
	drivers *driverScopes
	// torches holds the measurements for each torch that the GPUs have, if the user named none and there is a choice.
	torches map[string]scope
	// installed holds the measurements for each version of the job, if it has several.
	installed *installedScopes
	// variantNote says that the question matches other parameters too, or is "".
	variantNote string
	// model is the workload's built-in memory model. It is nil if the results come from a fleet.
	model    *workloads.Model
	settings jobSettings
	learned  *learned
}

// results holds the stored measurements and memory formulas of one workload on one GPU model and driver.
type results struct {
	// cells holds all results that say anything about the job's memory. boundaries holds only the final results that were
	// measured with the job's own environment variables and kind of memory limit.
	cells, boundaries *cells
	// measured is boundaries or, if there are none, the final results for another kind of quota.
	measured *cells
	// failures holds the records in which a run exceeded its quota. unusual holds the finished check runs, and the
	// cells that do not fit the card.
	failures, unusual *cells
	// stacks lists the versions that have final results. hasOwnTorch says that the job's version and settings are among them.
	stacks      []stack
	hasOwnTorch bool
	// reference holds the finished measurements of allocator limits that memory models are checked against. They have the
	// job's allocator settings or, if no such measurements exist, the default settings.
	reference *cells
	// standIns are tried in turn if reference has nothing to compare a model with, such as only untested upper bounds.
	// They are the cells with the default settings, and those with the other kinds of quota.
	standIns [3]*cells
	// formulas were fitted to runs with exactly the job's environment variables.
	formulas []*formula
	// inWork is true while the fleet is still measuring this workload.
	inWork bool
}

// forJob adds the data source and the job's allocator settings to the results. It returns an error if the job's torch
// version rejects those settings.
func (s scope) forJob(source Source, q answer.Question) (scope, error) {
	settings, err := s.readSettings(q)
	s.source, s.settings, s.learned = source, settings, &learned{}
	s.learned.start(s, q)
	return s, answer.RefuseSettings(err)
}

// selectScope returns the stored results that match a job. If the matching measurements are still running, it returns
// an empty scope and no error, so that the caller can tell the user to wait.
func (d *Data) selectScope(q answer.Question) (scope, error) {
	x := d.lockIndex()
	defer x.mu.Unlock()
	all := x.listLocked(q.Origin, q.Workload)
	find := func(among []*known) (scope, error) {
		matches, err := x.narrowLocked(among, q)
		if err != nil {
			return scope{}, err
		}
		return oneOf(matches, q)
	}
	s, err := find(lists.Keep(all, (*known).answers))
	if err != nil {
		if waiting, none := find(all); none == nil {
			return waiting, nil
		}
	}
	return s, err
}

// narrowLocked filters a workload's index entries by the job's parameters, driver, GPU and settings in turn. If no entry
// is left, the error names the field that did not match and lists the measured values.
func (x *Index) narrowLocked(all []*known, q answer.Question) ([]*known, error) {
	if len(all) == 0 {
		if all = lists.Keep(x.allLocked(q.Origin), (*known).answers); len(all) == 0 {
			return nil, answer.Refusef(answer.NotCovered, "no %s sweep has run: submit a matrix first%s", q.Origin, x.elsewhereLocked(q))
		}
		return nil, answer.Refusef(answer.NotCovered, "no %s sweep covers workload %s; workloads covered: %s%s", q.Origin,
			q.Workload, namesOf(all, func(k *known) string { return k.group.Workload.Name }), x.elsewhereLocked(q))
	}
	left, err := withParams(all, q)
	if err != nil {
		return nil, err
	}
	underDriver := lists.Keep(left, func(k *known) bool { return q.Driver == "" || k.group.Driver == q.Driver })
	if len(underDriver) == 0 {
		return nil, answer.Refusef(answer.UnknownDriver, "driver %s is not known to any %s sweep of %s; drivers covered: %s%s", q.Driver, q.Origin, q.Workload,
			namesOf(left, driverOf), x.elsewhereLocked(q))
	}
	if left = ofGPU(underDriver, q.GPU); len(left) == 0 {
		hint := x.elsewhereLocked(q)
		if card, ok := cards.Lookup(q.GPU); ok {
			hint += fmt.Sprintf("; for an estimate, name one of those and give card_memory %q", card.Name)
		}
		return nil, answer.Refusef(answer.NotCovered, "no %s sweep covers GPU %q; GPUs covered: %s%s", q.Origin, q.GPU,
			namesOf(underDriver, gpuOf), hint)
	}
	env := proto.Cell{Env: q.Env}.ProgramEnv()
	of := lists.Keep(left, func(k *known) bool { return k.group.ChunkSize == q.ChunkSize && maps.Equal(k.group.Env, env) })
	if len(of) == 0 {
		return nil, answer.Refusef(answer.NotCovered, "no %s sweep covers chunk size %d%s; covered: %s%s", q.Origin, q.ChunkSize, withEnv(env),
			namesOf(left, func(k *known) string {
				return fmt.Sprintf("chunk size %d%s", k.group.ChunkSize, withEnv(k.group.Env))
			}), x.elsewhereLocked(q))
	}
	return of, nil
}

// oneOf returns the results of the only matching index entry, or an error if several GPUs, drivers or variants match.
func oneOf(left []*known, q answer.Question) (scope, error) {
	if gpus := lists.Distinct(left, gpuOf); len(gpus) > 1 {
		return scope{}, refuseSeveralGPUs(gpus)
	}
	if stacks := lists.Distinct(left, func(k *known) string { return k.group.GPU + " under driver " + k.group.Driver }); len(stacks) > 1 {
		return scope{}, answer.Refusef(answer.Ambiguous, "several GPUs or drivers are known (%s): name one with gpu and driver; the driver \"all\" gives a quota that is safe under each", strings.Join(stacks, "; "))
	}
	usual := esmfold.PreferDefaults(q.Workload, left, func(k *known) map[string]string { return k.group.Workload.Params })
	if len(usual) > 1 {
		variants := lists.Distinct(left, func(k *known) string { return proto.EnvString(k.group.Workload.Params) })
		return scope{}, answer.Refusef(answer.Ambiguous, "several variants of workload %s are known (%s): name one with param", q.Workload, strings.Join(variants, "; "))
	}
	return usual[0].scope(q), nil
}

func refuseSeveralGPUs(names []string) error {
	return answer.Refusef(answer.Ambiguous, "several GPU models are known (%s), and a quota is for one model: name one with gpu", strings.Join(names, "; "))
}

// cell returns the job's full configuration, with the GPU, driver and parameters taken from the stored results.
func (s scope) cell(q answer.Question) proto.Cell {
	return proto.Cell{Workload: proto.Workload{Name: s.subject.Workload, Params: s.subject.Params}, GPU: s.subject.GPU, Driver: s.subject.Driver,
		SeqLen: q.SeqLen, Batch: q.Batch, ChunkSize: q.ChunkSize, Env: s.subject.Env, QuotaKind: q.Kind, Step: proto.DefaultStep}
}

// suggestSweep tells the user how to get measurements for a job that has none.
func (s scope) suggestSweep(origin proto.Origin) string {
	switch {
	case origin == proto.OriginImported:
		return "import runs of several lengths with these settings"
	case s.inWork:
		return "wait until the sweep has finished, or add lengths to the matrix"
	}
	return "no sweep is working on it: submit a matrix that has it, or see in matrix status why its cells failed"
}

// namesOf lists one property, such as the driver, of all index entries with finished results, for an error message.
func namesOf(all []*known, name func(*known) string) string {
	if all = lists.Keep(all, (*known).settled); len(all) == 0 {
		return "none, as no cell has finished yet"
	}
	return strings.Join(lists.Distinct(all, name), ", ")
}

func gpuOf(k *known) string    { return k.group.GPU }
func driverOf(k *known) string { return k.group.Driver }

// elsewhere returns a hint for an error message if the workload has results of another origin, for example simulated
// results when the user asked for measured results.
func (d *Data) elsewhere(q answer.Question) string {
	x := d.lockIndex()
	defer x.mu.Unlock()
	return x.elsewhereLocked(q)
}

func (x *Index) elsewhereLocked(q answer.Question) string {
	hint := ""
	for _, origin := range origins() {
		swept := lists.Keep(x.listLocked(origin, q.Workload), func(k *known) bool {
			return k.settled() && k.group.Driver != "" && (q.Driver == "" || k.group.Driver == q.Driver)
		})
		if origin != q.Origin && len(swept) > 0 {
			hint += fmt.Sprintf("; %s has drivers %s: ask with origin %s", origin, namesOf(swept, driverOf), origin)
		}
	}
	return hint
}

func withEnv(env map[string]string) string {
	if len(env) == 0 {
		return ""
	}
	return " with " + proto.EnvString(env)
}

// ofGPU returns the index entries for the named GPU, or all if none is named. An exact match of the name is preferred.
func ofGPU(all []*known, name string) []*known {
	if exact := lists.Keep(all, func(k *known) bool { return name == "" || k.group.GPU == name }); len(exact) > 0 {
		return exact
	}
	return lists.Keep(all, func(k *known) bool { return namesGPU(name, k.group.GPU) })
}

// namesGPU reports whether a GPU name that a user typed matches the name that the driver reports. It accepts all that
// cards.SameGPU accepts, and also any words of the reported name, like "A100" for "NVIDIA A100-SXM4-80GB".
func namesGPU(typed, reported string) bool {
	words := strings.Fields(strings.ToLower(typed))
	parts := strings.FieldsFunc(strings.ToLower(reported), func(r rune) bool { return r == ' ' || r == '-' })
	return cards.SameGPU(typed, reported) || len(words) > 0 && !slices.ContainsFunc(words, func(w string) bool { return !slices.Contains(parts, w) })
}

// withParams returns the index entries that have the job's workload parameters. If none has, the error names the
// parameter that did not match.
func withParams(all []*known, q answer.Question) ([]*known, error) {
	exact := lists.Keep(all, func(k *known) bool { return maps.Equal(k.group.Workload.Params, q.Params) })
	if q.ExactParams && len(exact) == 0 {
		return nil, answer.Refusef(answer.NotCovered, "this version of workload %s has no results yet", q.Workload)
	}
	if q.ExactParams {
		return exact, nil
	}
	asked := map[string]string{}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(q.Params))) {
		// In reverse, so that ESMFold's "stem" comes before "convert", which depends on it.
		asked[name] = q.Params[name]
		left := lists.Keep(all, func(k *known) bool { return esmfold.HasParams(k.group.Workload, asked) })
		if len(left) == 0 {
			hint := ""
			if _, err := workloads.Open(q.Workload, q.Params); err == nil {
				hint = ", or use the built-in data (--server none)"
			}
			return nil, answer.Refusef(answer.NotCovered, "no %s sweep covers workload %s with %s=%s; values of %s covered: %s. Add it to a matrix%s", q.Origin, q.Workload, name, asked[name],
				name, namesOf(all, func(k *known) string { return cmp.Or(k.group.Workload.Params[name], "(not set)") }), hint)
		}
		all = left
	}
	return all, nil
}
