package parts

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// Match is the results that a question for a quota means.
type Match struct {
	Scope
	// Main has the largest inputs among the tables of the first version in use. Searches go by its sizes.
	Main *facts.Table
	// NamesSeveralDrivers says that the question has a list or a branch of drivers.
	NamesSeveralDrivers bool
	// OtherVariants names the later variants of the workload that the question matches too, or is "".
	OtherVariants string
	// AskedLimits are the values that the question names for the workload's upper limits. The results may be for
	// larger ones.
	AskedLimits map[string]int
}

// Match finds the results for a question's workload, GPU and driver. No driver means all. If their cells are still
// running, it returns their empty table, so that the caller can tell the user to wait. The error is a *answer.Refusal.
func (f *Fleet) Match(q answer.Question) (Match, error) {
	askedLimits := f.UpperLimits(q.Origin, q.Workload).Read(q.Params)
	if !q.ExactParams {
		q.Params = f.SpellAsSwept(q.Workload, f.RaiseLimits(q))
	}
	all := f.Tables(q.Origin, q.Workload)
	m := Match{NamesSeveralDrivers: f.namesSeveralDrivers(q, all), AskedLimits: askedLimits}
	named := cmp.Or(q.Driver, answer.AllDrivers) // a job that names no driver may land on any GPU
	if m.NamesSeveralDrivers {
		q.Driver = ""
	}
	tables, err := f.narrow(lists.Keep(all, (*facts.Table).CanAnswer), q)
	if err != nil {
		waiting, none := f.narrow(all, q)
		if none != nil {
			return Match{}, err
		}
		tables = waiting
	}
	tables, m.OtherVariants = f.chooseVariant(tables, q)
	if err := refuseSeveralModels(tables); err != nil {
		return Match{}, err
	}
	if err := f.RefuseOtherModels(q.Origin, q.GPU, gpuOf(tables[0])); err != nil {
		return Match{}, err
	}
	// An import may name no driver, and then says nothing about any that is asked for.
	if withDriver := lists.Keep(tables, hasDriver); len(withDriver) > 0 {
		tables = withDriver
	}
	m.Scope = Scope{Origin: q.Origin, GPU: tables[0].Group.GPU, Results: listResults(tables, q)}
	if q.Driver == "" && hasDriver(tables[0]) {
		names, err := answer.SplitDrivers(named)
		if err != nil {
			return Match{}, err
		}
		m.Drivers = f.ListDrivers(names, m.Origin, m.GPU)
	}
	if len(m.Drivers) == 0 { // one was named, or all that is known of any is a cell that has not run
		m.Drivers = []Driver{{Version: driverOf(tables[0])}}
		m.NamesSeveralDrivers = false
	}
	if err := refuseSeveralVariants(tables, q); err != nil {
		return Match{}, err
	}
	if !q.ExactParams {
		if err := f.RefuseSiblings(q.Origin, workloadOf(tables[0]), q.Params); err != nil {
			return Match{}, err
		}
	}
	m.Main = slices.MaxFunc(f.listInstallations(m.Scope)[0].choices[0], compareLargestInputs)
	return m, nil
}

func hasDriver(t *facts.Table) bool { return t.Group.Driver != "" }

func listResults(tables []*facts.Table, q answer.Question) []Results {
	return lists.Map(tables, func(t *facts.Table) Results {
		if q.Torch != "" {
			return Results{Table: t}
		}
		return Results{t, t.Torches()}
	})
}

func compareLargestInputs(a, b *facts.Table) int {
	return cmp.Or(
		cmp.Compare(a.Summary.Domain.Batch[1], b.Summary.Domain.Batch[1]),
		cmp.Compare(a.Summary.Domain.SeqLen[1], b.Summary.Domain.SeqLen[1]),
		cmp.Compare(a.Summary.Count, b.Summary.Count),
	)
}

// chooseVariant keeps the variant of a workload that was swept first, in all its versions, and names the others.
func (f *Fleet) chooseVariant(tables []*facts.Table, q answer.Question) (chosen []*facts.Table, others string) {
	if len(lists.Distinct(tables, paramsOf)) < 2 {
		return tables, ""
	}
	var later []*facts.Table
	if q.Origin != proto.OriginImported {
		tables, later = variant.KeepFirst(tables, workloadOf, f.FirstAsked)
	}
	tables = esmfold.PreferDefaults(q.Workload, tables, func(t *facts.Table) map[string]string {
		return workloadOf(t).Params
	})
	return tables, variant.DescribeOthers(versionOf(f.sortVersions(tables)[0]), lists.Map(later, workloadOf))
}

// narrow filters a workload's tables by the job's parameters, driver, GPU and settings in turn. If none is left, the
// error names the field that did not match, and lists the measured values.
func (f *Fleet) narrow(tables []*facts.Table, q answer.Question) ([]*facts.Table, error) {
	if len(tables) == 0 {
		return nil, f.refuseWorkload(q)
	}
	withParams, err := keepParams(tables, q)
	if err != nil {
		return nil, err
	}
	underDriver := lists.Keep(withParams, func(t *facts.Table) bool {
		return q.Driver == "" || driverOf(t) == q.Driver
	})
	if len(underDriver) == 0 {
		return nil, f.refuseDriver(q, withParams)
	}
	onGPU := f.keepGPU(underDriver, q)
	if len(onGPU) == 0 {
		return nil, f.refuseGPU(q, underDriver)
	}
	env := proto.Cell{Env: q.Env}.ProgramEnv()
	withSettings := lists.Keep(onGPU, func(t *facts.Table) bool {
		return t.Group.ChunkSize == q.ChunkSize && maps.Equal(t.Group.Env, env)
	})
	if len(withSettings) == 0 {
		return nil, f.refuseSettings(q, onGPU)
	}
	return withSettings, nil
}

// keepParams returns the tables that have the question's workload parameters.
func keepParams(tables []*facts.Table, q answer.Question) ([]*facts.Table, error) {
	if q.ExactParams {
		exact := lists.Keep(tables, func(t *facts.Table) bool { return maps.Equal(workloadOf(t).Params, q.Params) })
		if len(exact) == 0 {
			return nil, answer.Refusef(answer.NotCovered, "this version of workload %s has no results yet", q.Workload)
		}
		return exact, nil
	}
	asked := map[string]string{}
	// In reverse, so that ESMFold's "stem" comes before "convert", which depends on it.
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(q.Params))) {
		asked[name] = q.Params[name]
		left := lists.Keep(tables, func(t *facts.Table) bool { return esmfold.HasParams(workloadOf(t), asked) })
		if len(left) == 0 {
			return nil, refuseParam(q, name, tables)
		}
		tables = left
	}
	return tables, nil
}

// keepGPU returns the tables for the named GPU, or all if none is named. An exact match of the name is preferred, and
// a name that one of the fleet's GPUs reports means no other model.
func (f *Fleet) keepGPU(tables []*facts.Table, q answer.Question) []*facts.Table {
	exact := lists.Keep(tables, func(t *facts.Table) bool { return q.GPU == "" || gpuOf(t) == q.GPU })
	if len(exact) > 0 || slices.Contains(f.ListOriginsOfModel(q.GPU), q.Origin) {
		return exact
	}
	return lists.Keep(tables, func(t *facts.Table) bool { return NamesGPU(q.GPU, gpuOf(t)) })
}

// NamesGPU reports whether a name that a user typed matches the one that the driver reports. It accepts all that
// cards.SameGPU accepts, and also any words of the reported name, like "A100" for "NVIDIA A100-SXM4-80GB", unless
// those are the name of another model.
func NamesGPU(typed, reported string) bool {
	words := strings.Fields(strings.ToLower(typed))
	known := strings.FieldsFunc(strings.ToLower(reported), func(r rune) bool { return r == ' ' || r == '-' })
	isUnknown := func(word string) bool { return !slices.Contains(known, word) }
	hasAllWords := len(words) > 0 && !slices.ContainsFunc(words, isUnknown)
	return cards.SameGPU(typed, reported) || (hasAllWords && !cards.IsOtherModel(typed, reported))
}

func workloadOf(t *facts.Table) proto.Workload { return t.Group.Workload }
func paramsOf(t *facts.Table) string           { return facts.KeyOf(t.Group.Workload.Params) }
func gpuOf(t *facts.Table) string              { return t.Group.GPU }
func driverOf(t *facts.Table) string           { return t.Group.Driver }

// Origins returns them in the order in which an answer prefers them.
func Origins() []proto.Origin {
	return []proto.Origin{proto.OriginMeasured, proto.OriginSimulated, proto.OriginImported}
}

// WithOrigin sets a question's origin if it has none: to the first that has results for the workload, or else to
// measured.
func (f *Fleet) WithOrigin(q answer.Question) answer.Question {
	if q.Origin != "" {
		return q
	}
	q.Origin = proto.OriginMeasured
	for _, origin := range Origins() {
		if slices.ContainsFunc(f.Tables(origin, q.Workload), (*facts.Table).CanAnswer) {
			q.Origin = origin
			break
		}
	}
	return q
}
