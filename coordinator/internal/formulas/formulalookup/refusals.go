package formulalookup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// mostChoices is how many of the fleet's values the reason for an empty answer lists.
const mostChoices = 12

// OtherDrivers returns the drivers that the pinned revision was for, if they are not those of the request.
func (f *Found) OtherDrivers() string {
	for _, job := range f.jobs {
		if len(job.Set) == 0 && job.OtherDrivers != "" {
			return job.OtherDrivers
		}
	}
	return ""
}

// RequireOne returns a refusal unless the request has the formula of exactly one job for a target.
func (f *Found) RequireOne(target string) *answer.Refusal {
	// Groups count even if they lack the size, or a long job would get another GPU's formula than a short one.
	matching := lists.Keep(f.jobs, func(job jobFormula) bool { return len(job.Set.Target(target)) > 0 })
	if len(matching) > 1 {
		return refuseAmbiguous(lists.Map(matching, func(job jobFormula) proto.Coefficients { return job.Set[0] }))
	}
	if refusal := f.refuseSiblings(matching); refusal != nil {
		return refusal
	}
	if len(f.Coefficients) > 0 {
		return nil
	}
	last := f.Missing[len(f.Missing)-1] // the most specific
	code := answer.Code(last.Reason)
	if code != answer.OutsideDomain && code != answer.UnknownDriver {
		code = answer.NotCovered
	}
	return &answer.Refusal{Code: code, Why: last.Message}
}

// Ambiguous returns the origins that have the formula of one job, although the request also matches a variant or a
// GPU model without a formula. Each has the reason. A client could not tell from the formulas alone.
func (f *Found) Ambiguous() map[proto.Origin]string {
	byOrigin := map[proto.Origin][]jobFormula{}
	for _, job := range f.jobs {
		if len(job.Set) > 0 {
			byOrigin[job.like.Origin] = append(byOrigin[job.like.Origin], job)
		}
	}
	reasons := map[proto.Origin]string{}
	for origin, jobs := range byOrigin {
		if refusal := f.refuseSiblings(jobs); refusal != nil {
			reasons[origin] = refusal.Error()
		}
	}
	return reasons
}

// refuseSiblings returns a refusal if there is only one job, and the request also matches another variant of it, or
// another of the fleet's GPU models.
func (f *Found) refuseSiblings(jobs []jobFormula) *answer.Refusal {
	if len(jobs) != 1 {
		return nil
	}
	like := jobs[0].like
	err := f.fleet.RefuseOtherModels(like.Origin, f.filter.request.GPU, like.Group.GPU)
	if err == nil && !f.filter.request.IsPinned() {
		err = f.fleet.RefuseSiblings(like.Origin, like.Group.Workload, f.filter.request.Params)
	}
	refusal, _ := errors.AsType[*answer.Refusal](err)
	return refusal
}

// refuseAmbiguous names the first parameter that tells some groups apart, and its values.
func refuseAmbiguous(groups []proto.Coefficients) *answer.Refusal {
	type item = proto.Coefficients
	advice := "name the job more exactly"
	names := variant.NamesOf(groups, func(c item) proto.Workload { return c.Group.Workload })
	nameVariant := func(c item) string {
		return cmp.Or(names.Name(c.Group.Workload), proto.EnvString(c.Group.Workload.Params))
	}
	for _, parameter := range []condition{
		{name: "origin", value: func(c item) string { return string(c.Origin) }},
		{name: "gpu", value: func(c item) string { return c.Group.GPU }},
		{name: "driver", value: func(c item) string { return c.Group.Driver }},
		{name: "torch", value: func(c item) string { return c.Group.Torch }},
		{name: "cuda", value: func(c item) string { return c.Group.CUDA }},
		{name: "param", value: nameVariant},
	} {
		differs := func(c item) bool { return parameter.value(c) != parameter.value(groups[0]) }
		if !slices.ContainsFunc(groups, differs) {
			continue
		}
		advice = fmt.Sprintf("set %s to one of these: %s", parameter.name, listChoices(groups, parameter.value))
		if parameter.name == "driver" {
			advice += "; or to all, for a formula that is safe under each"
		}
		break
	}
	return &answer.Refusal{Code: answer.Ambiguous, Why: fmt.Sprintf("%d formulas match; %s", len(groups), advice)}
}

// explainEmpty makes sure that Missing says why the request selects nothing.
func (f *Found) explainEmpty(q Request) {
	var items []proto.Coefficients
	for _, job := range f.jobs {
		items = append(items, job.Set...)
	}
	if len(items) == 0 && len(f.Missing) > 0 {
		return
	}
	var reason answer.Code
	var message string
	if len(items) > 0 {
		reason, message = f.filter.explainNoItem(items)
		if reason == answer.OutsideDomain {
			message = cmp.Or(f.describeFailure(q), f.describeWait(q), message)
		}
	} else {
		reason, message = f.filter.explainNoGroup(listOffered(f.fleet.View, q))
	}
	if len(items) == 0 && f.shared && q.AsOf == 0 {
		message = "only a cap or reserve can hold for several drivers, and these settings have none: " +
			"name one driver in full"
	}
	if len(f.Missing) == 0 || reason == answer.OutsideDomain {
		f.Missing = append(f.Missing, proto.MissingFormula{Group: proto.Group{Env: map[string]string{}},
			Targets: append([]string{}, q.Targets...), Reason: string(reason), Message: message})
	}
}

// describeFailure says that the request's size was swept in vain, or returns "". To sweep it again would not help.
func (f *Found) describeFailure(q Request) string {
	if q.SeqLen == 0 {
		return ""
	}
	for _, job := range f.jobs {
		for _, group := range job.Groups {
			if failure := group.DescribeFailure(q.SeqLen, max(1, q.Batch)); failure.Message != "" {
				return "this size is outside every formula's domain, because " + failure.Message
			}
		}
	}
	return ""
}

// describeWait says that the request's size is about to get a formula, or returns "".
func (f *Found) describeWait(q Request) string {
	if q.SeqLen == 0 {
		return ""
	}

	isFitting := slices.ContainsFunc(f.Missing, func(m proto.MissingFormula) bool {
		return m.Reason == proto.MissingFitting
	})
	for _, job := range f.jobs {
		for _, group := range job.Groups {
			if advice := group.AdviseWaiting(q.SeqLen, max(1, q.Batch), isFitting); advice != "" {
				return "no formula has this size yet: " + advice
			}
		}
	}
	return ""
}

// listOffered returns one formula of every group in the fleet.
func listOffered(view registry.View, q Request) (groups []proto.Coefficients) {
	for _, key := range view.GroupKeys() {
		if set, isOffered := findOffered(view, key, q); isOffered && len(set.Models) > 0 {
			groups = append(groups, set.Models[0])
		}
	}
	return groups
}

// explainNoGroup names the first parameter that leaves none of the fleet's groups, and the values that would.
func (f Filter) explainNoGroup(groups []proto.Coefficients) (answer.Code, string) {
	var asked []string
	for _, c := range f.conditions {
		asked = append(asked, c.name+"="+c.want)
		left := lists.Keep(groups, c.holds)
		if len(left) == 0 && len(groups) > 0 {
			code := answer.NotCovered
			if c.name == "driver" {
				code = answer.UnknownDriver
			}
			return code, fmt.Sprintf("there is no formula for %s; submit a matrix that covers it, %s: %s",
				strings.Join(asked, ", "), f.introduceChoices(c, groups), listChoices(groups, c.value))
		}
		groups = left
	}
	return answer.NotCovered, "no formula has been fitted yet: submit a matrix with at least two lengths, " +
		"and wait until it has finished"
}

// introduceChoices returns the words before the values that some groups have for a parameter.
func (f Filter) introduceChoices(c condition, groups []proto.Coefficients) string {
	isMeasured := func(group proto.Coefficients) bool { return group.Origin == proto.OriginMeasured }
	if c.name == "origin" && f.request.IsForProduction && !slices.ContainsFunc(groups, isMeasured) {
		return "since the other origins are not for production"
	}
	return "or set " + c.name + " to one of these"
}

// explainNoItem says why none of the matching groups' formulas has the wanted target and size.
func (f Filter) explainNoItem(items []proto.Coefficients) (answer.Code, string) {
	left := lists.Keep(items, func(c proto.Coefficients) bool { return f.matchesTarget(c.Target) })
	wantsLimit := f.matchesTarget(proto.TargetCap) || f.matchesTarget(proto.TargetReserve)
	if len(left) == 0 && wantsLimit && !slices.ContainsFunc(items, proto.Coefficients.IsLimit) {
		const form = "there is no formula for target=%s with these settings, but only for the peaks, which have no " +
			"safety margin; ask for a quota, or sweep the job"
		return answer.NotCovered, fmt.Sprintf(form, strings.Join(f.request.Targets, ","))
	}
	if len(left) == 0 {
		targets := listChoices(items, func(c proto.Coefficients) string { return c.Target })
		return answer.NotCovered, fmt.Sprintf(
			"there is no formula for target=%s with these settings; set target to one of these: %s",
			strings.Join(f.request.Targets, ","), targets)
	}
	if slices.ContainsFunc(left, proto.Coefficients.IsLimit) {
		left = lists.Keep(left, proto.Coefficients.IsLimit)
	}
	domains := listChoices(left, func(c proto.Coefficients) string { return wording.Sizes(c.Domain) })
	return answer.OutsideDomain, "this size is outside every formula's domain, so submit a matrix that covers it; " +
		"the domains are: " + domains
}

func listChoices(items []proto.Coefficients, value func(proto.Coefficients) string) string {
	var choices []string
	for _, c := range items {
		choice := cmp.Or(value(c), "none")
		if slices.Contains(choices, choice) {
			continue
		}
		if len(choices) == mostChoices {
			return strings.Join(choices, "; ") + "; and more"
		}
		choices = append(choices, choice)
	}
	return strings.Join(choices, "; ")
}
