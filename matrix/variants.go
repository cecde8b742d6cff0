package matrix

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// maxRuleSets is how many combinations of parameters all rules of a file may name together.
const maxRuleSets = 1000

// newVariant returns the value of the axis params that has these parameters, and the defaults of all others.
func newVariant(w proto.Workload, set paramSet) entry {
	params := map[string]string{}
	maps.Copy(params, workloads.Defaults(w.Name))
	for name, c := range set.choices {
		params[name] = c.text
	}
	if w.Name == ESMFold && (params["convert"] == "cpu" || params["stem"] == "float32") {
		delete(params, "convert") // so these cells have the ids that they have without it
	}
	return entry{at: set.at, text: environmentText(params), vars: params}
}

// withParams returns a workload with the parameters of one value of the axis params. A command keeps its text.
func withParams(w proto.Workload, params entry) proto.Workload {
	variant := proto.Workload{Name: w.Name}
	if len(params.vars) > 0 {
		variant.Params = params.vars
	}
	if text, isCommand := w.Command(); isCommand {
		return variant.WithCommand(text)
	}
	return variant
}

// Variants returns the workload with each combination of parameters that the axes and the include rules name.
func (s *Spec) Variants() []proto.Workload {
	return lists.Map(s.listParams(), func(params entry) proto.Workload { return withParams(s.Workload, params) })
}

// listParams returns the values of the axis params and those that include rules add, each once.
func (s *Spec) listParams() []entry {
	all := slices.Clone(s.axes.values[paramsAxis])
	for _, rule := range s.include {
		all = append(all, rule.values[paramsAxis]...)
	}
	return dropOverlaps(all)
}

// variantAxis is the axis params of a file while its rules are read.
type variantAxis struct {
	workload proto.Workload
	// given is workload.params. sets are the combinations as the axis lists them, and entries what each comes to.
	given   paramSet
	sets    []paramSet
	entries []entry
}

// params reads the axis params and the rules' parameters, and turns both into whole combinations.
func (r *reader) params(spec *Spec) {
	axis := r.variantAxis(spec)
	named := 0
	readRule := func(rule *selection, isExclude bool, resolve func(paramSet) []entry) {
		if rule.params == nil || named > maxRuleSets {
			return
		}
		sets, ok := r.paramSets(rule.params, rule.paramsPath, spec.Workload, &ruleScope{spec.axes, isExclude})
		named += len(sets)
		if named > maxRuleSets {
			r.fail(rule.params, "the rules name more than %d combinations of parameters, which is the limit for a file",
				maxRuleSets)
		}
		rule.broken[paramsAxis] = !ok || named > maxRuleSets || spec.axes.broken[paramsAxis]
		if !rule.broken[paramsAxis] {
			rule.values[paramsAxis] = r.resolveRule(rule, sets, axis, resolve)
		}
	}
	for i := range spec.exclude {
		readRule(&spec.exclude[i], true, axis.findMatches)
	}
	for i := range spec.include {
		readRule(&spec.include[i], false, axis.findOrMake)
		if spec.include[i].params != nil && len(spec.listParams()) > maxVariants {
			r.failTooManyVariants(spec.include[i].params, spec.include[i].paramsPath)
			spec.axes.broken[paramsAxis] = true
			return
		}
	}
}

// variantAxis reads the axis params. Without one, there is the single combination of workload.params.
func (r *reader) variantAxis(spec *Spec) variantAxis {
	axes := &spec.axes
	axis := variantAxis{workload: spec.Workload, given: spec.given, sets: []paramSet{{at: axes.at}}}
	isWhole := !spec.given.isBroken && !axes.broken[paramsAxis]
	if axes.params != nil {
		sets, ok := r.paramSets(axes.params, axes.paramsPath, spec.Workload, nil)
		axis.sets = sets
		isWhole = isWhole && ok
	}
	axis.entries = lists.Map(axis.sets, axis.complete)
	axes.broken[paramsAxis] = !isWhole
	if isWhole {
		axes.values[paramsAxis] = r.distinct(axes.paramsPath, axis.entries)
		r.reportReplacedParams(axis)
		r.noticeSizesAmongParams(spec, axis.sets)
	}
	return axis
}

func (a variantAxis) complete(set paramSet) entry { return newVariant(a.workload, a.given.with(set)) }

// reportReplacedParams tells of the values in workload.params that no combination of the axis uses.
func (r *reader) reportReplacedParams(axis variantAxis) {
	for _, name := range slices.Sorted(maps.Keys(axis.given.choices)) {
		isUsed := slices.ContainsFunc(axis.sets, func(set paramSet) bool {
			c, isListed := set.choices[name]
			return !isListed || c.unset
		})
		at := axis.given.choices[name].value
		_, isOverride := r.origin[at]
		switch {
		case isUsed:
		case isOverride:
			r.fail(at, "workload.params.%s would not be used, since the matrix sweeps it: set axes.params.%[1]s", name)
		default:
			r.notice(at, "workload.params.%s is not used, since axes.params gives its values", name)
		}
	}
}

// resolveRule returns the combinations that a rule's sets stand for. It reports the sets that stand for none.
func (r *reader) resolveRule(
	rule *selection, sets []paramSet, axis variantAxis, resolve func(paramSet) []entry,
) (entries []entry) {
	var unmatched []paramSet
	for _, set := range sets {
		found := resolve(set)
		if len(found) == 0 {
			unmatched = append(unmatched, set)
		}
		entries = dropOverlaps(append(entries, found...))
		if len(entries) > maxVariants { // the caller refuses that
			break
		}
	}
	const shown = 8
	have := lists.JoinFirst(lists.Map(axis.sets, paramSet.String), shown)
	if len(entries) == 0 {
		r.fail(rule.params, "this rule matches no cell: params has %s", have)
		return nil
	}
	for _, set := range unmatched {
		r.notice(set.at, "no cell has the parameters %s: the axis has %s", set, have)
	}
	return entries
}

// findMatches returns the combinations that have all the values of a rule. As for env, {} matches only the
// combination that sets nothing.
func (a variantAxis) findMatches(rule paramSet) (matches []entry) {
	plain := a.complete(paramSet{})
	for i, e := range a.entries {
		if (len(rule.choices) > 0 || e.text == plain.text) && a.hasValues(i, rule) {
			matches = append(matches, e)
		}
	}
	return matches
}

// hasValues reports whether the axis's combination at a position has the values of a rule.
func (a variantAxis) hasValues(position int, rule paramSet) bool {
	for name, wanted := range rule.choices {
		listed, isListed := a.sets[position].choices[name]
		value, isSet := a.entries[position].vars[name]
		if a.workload.Name == ESMFold && name == "convert" {
			value = cmp.Or(value, "cpu")
			isSet = true
		}
		matches := isSet && value == wanted.text
		if wanted.unset {
			matches = !isListed || listed.unset
		}
		if !matches {
			return false
		}
	}
	return true
}

// findOrMake returns the combinations that an include rule adds cells for: those that it matches, or else all of the
// axis with the rule's values in the place of their own.
func (a variantAxis) findOrMake(rule paramSet) []entry {
	if matches := a.findMatches(rule); len(matches) > 0 {
		return matches
	}
	if len(rule.choices) == 0 {
		return []entry{a.complete(rule)}
	}
	return lists.Map(a.sets, func(set paramSet) entry {
		changed := paramSet{at: rule.at, choices: map[string]choice{}}
		maps.Copy(changed.choices, set.choices)
		maps.Copy(changed.choices, rule.choices)
		return a.complete(changed)
	})
}
