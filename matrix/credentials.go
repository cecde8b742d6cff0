package matrix

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/security/credential"
)

// refuseCredentials reports each variable and parameter that holds a secret, and then nothing else: any other message
// might quote it. Whoever can read the fleet's results can read their variables and parameters.
func (r *reader) refuseCredentials(spec *Spec) {
	var refusals Problems
	isSecret := map[[2]string]bool{}
	isRefused := map[string]bool{}
	check := func(e entry, kind string) {
		for _, name := range slices.Sorted(maps.Keys(e.vars)) {
			setting := [2]string{name, e.vars[name]}
			if _, isKnown := isSecret[setting]; !isKnown {
				isSecret[setting] = credential.Is(name, e.vars[name])
			}
			if isSecret[setting] && !isRefused[name] {
				isRefused[name] = true
				refusals = append(refusals, describeCredential(e, kind, name))
			}
		}
	}
	given := newVariant(spec.Workload, spec.given)
	check(given, "parameter")
	for _, sel := range slices.Concat([]selection{spec.axes}, spec.exclude, spec.include) {
		for _, e := range sel.values[envAxis] {
			check(e, "variable")
		}
		for _, e := range sel.values[paramsAxis] {
			check(e, "parameter")
		}
	}
	if len(refusals) > 0 {
		r.problems = refusals
		r.readings = nil
		r.lines = nil // so there are no excerpts
		r.hasCredential = true
	}
}

func describeCredential(e entry, kind, name string) Problem {
	p := Problem{Message: "the " + kind + " " + name + " looks like a credential, and everybody who can read results " +
		"would see it: remove it, and have the job read it from a file on each node. " +
		"If it is no secret, give it another name"}
	if e.at != nil {
		p.Line = e.at.Line
		p.Column = e.at.Column
	}
	return p
}
