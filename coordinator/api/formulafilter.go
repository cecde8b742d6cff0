package api

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// mostChoices is how many of the fleet's values the reason for an empty answer lists.
const mostChoices = 12

// Resolve implements huma.Resolver. huma takes an empty parameter for an absent one, which would select every value.
func (q *FormulaQuery) Resolve(ctx huma.Context) (errs []error) {
	address := ctx.URL()
	given := address.Query()
	if !given.Has("chunk_size") {
		q.ChunkSize = -1
	}
	if slices.Equal(given["env"], []string{""}) {
		q.Env = []string{"none"}
	}
	for _, name := range []string{"chunk_size", "seq_len", "batch"} {
		if given.Has(name) && given.Get(name) == "" {
			errs = append(errs, &huma.ErrorDetail{Location: "query." + name, Message: "give a number, or leave the parameter out"})
		}
	}
	return errs
}

// condition is one parameter that selects groups.
type condition struct {
	name, want string
	// value returns what a formula has in the parameter's place.
	value func(proto.Coefficients) string
	// matches is nil if that value must equal want.
	matches func(proto.Coefficients) bool
}

func (c condition) holds(item proto.Coefficients) bool {
	if c.matches != nil {
		return c.matches(item)
	}
	return c.value(item) == c.want
}

// formulaFilter is a FormulaQuery as a list of conditions.
type formulaFilter struct {
	FormulaQuery
	conditions []condition
}

func (q FormulaQuery) parse(view registry.View) (formulaFilter, error) {
	params, err := pairs("param", q.Param)
	if err != nil {
		return formulaFilter{}, err
	}
	env, err := parseEnv(q.Env)
	var wantEnv, wantChunk string
	if len(q.Env) > 0 {
		wantEnv = cmp.Or(proto.EnvString(env), "none")
	}
	if q.ChunkSize >= 0 {
		wantChunk = strconv.Itoa(q.ChunkSize)
	}
	var exactTorch, exactDriver bool // 2.11.0 must not select 2.11.0+cu130 if a group has exactly 2.11.0
	for _, set := range view.Coefficients {
		exactTorch = exactTorch || len(set.Models) > 0 && set.Models[0].Group.Torch == q.Torch
		exactDriver = exactDriver || len(set.Models) > 0 && set.Models[0].Group.Driver == q.Driver
	}
	type item = proto.Coefficients
	all := []condition{
		{"workload", q.Workload, func(c item) string { return c.Group.Workload.Name }, nil},
		{"origin", q.Origin, func(c item) string { return string(c.Origin) }, nil},
		{"gpu", q.GPU, func(c item) string { return c.Group.GPU }, func(c item) bool { return cards.SameGPU(q.GPU, c.Group.GPU) }},
		{"param", proto.EnvString(params), func(c item) string { return proto.EnvString(c.Group.Workload.Params) },
			func(c item) bool { return includes(c.Group.Workload.Params, params) }},
		{"cuda", q.CUDA, func(c item) string { return c.Group.CUDA }, nil},
		{"torch", q.Torch, func(c item) string { return c.Group.Torch },
			func(c item) bool {
				return c.Group.Torch == q.Torch || !exactTorch && answer.IsVersion(c.Group.Torch, q.Torch)
			}},
		{"quota_kind", q.QuotaKind, func(c item) string { return string(c.QuotaKind) }, nil},
		{"chunk_size", wantChunk, func(c item) string { return strconv.Itoa(c.Group.ChunkSize) }, nil},
		{"env", wantEnv, func(c item) string { return proto.EnvString(c.Group.Env) }, func(c item) bool { return maps.Equal(env, c.Group.Env) }},
		{"driver", q.Driver, func(c item) string { return c.Group.Driver },
			func(c item) bool {
				return c.Group.Driver == q.Driver || !exactDriver && q.selectsDriver(c.Group.Driver)
			}},
	}
	return formulaFilter{q, slices.DeleteFunc(all, func(c condition) bool { return c.want == "" })}, err
}

// includes reports whether a workload has the wanted parameters. An empty value also stands for "not set".
func includes(have, want map[string]string) bool {
	for name, value := range want {
		if have[name] != value {
			return false
		}
	}
	return true
}

// selectsDriver reports whether a driver's formulas can contribute to the answer.
func (q FormulaQuery) selectsDriver(driver string) bool {
	return q.Driver == quota.AllDrivers || strings.Contains(q.Driver, ",") || answer.IsVersion(driver, q.Driver)
}

func (f formulaFilter) matchesGroup(g proto.Group, origin proto.Origin, kind proto.QuotaKind) bool {
	item := proto.Coefficients{Group: g, Origin: origin, QuotaKind: kind}
	return !slices.ContainsFunc(f.conditions, func(c condition) bool { return !c.holds(item) })
}

func (f formulaFilter) matchesSet(set *registry.CoefficientSet) bool {
	return len(set.Models) > 0 && f.matchesGroup(set.Models[0].Group, set.Key.Origin, set.Key.QuotaKind)
}

func (f formulaFilter) matchesTarget(target string) bool {
	return len(f.Target) == 0 || slices.Contains(f.Target, target)
}

// selectItems returns those of a group's formulas that have the wanted target and size.
func (f formulaFilter) selectItems(items []proto.Coefficients) (out []proto.Coefficients) {
	within := func(n int, r proto.Range) bool { return n == 0 || n >= r[0] && n <= r[1] }
	for _, c := range items {
		if f.Compact {
			c.Model = nil
		}
		if f.matchesTarget(c.Target) && within(f.SeqLen, c.Domain.SeqLen) && within(f.Batch, c.Domain.Batch) {
			out = append(out, c)
		}
	}
	return out
}

// explainNoGroup names the first parameter that leaves none of the fleet's groups, and the values that would.
func (f formulaFilter) explainNoGroup(groups []proto.Coefficients) (quota.Code, string) {
	var asked []string
	for _, c := range f.conditions {
		asked = append(asked, c.name+"="+c.want)
		left := slices.DeleteFunc(slices.Clone(groups), func(g proto.Coefficients) bool { return !c.holds(g) })
		if len(left) == 0 && len(groups) > 0 {
			code := quota.NotCovered
			if c.name == "driver" {
				code = quota.UnknownDriver
			}
			return code, fmt.Sprintf("there is no formula for %s; submit a matrix that covers it, or set %s to one of these: %s",
				strings.Join(asked, ", "), c.name, listChoices(groups, c.value))
		}
		groups = left
	}
	return quota.NotCovered, "no formula has been fitted yet: submit a matrix with at least two lengths, and wait until it has finished"
}

// explainNoItem says why none of the matching groups' formulas has the wanted target and size.
func (f formulaFilter) explainNoItem(items []proto.Coefficients) (quota.Code, string) {
	left := slices.DeleteFunc(slices.Clone(items), func(c proto.Coefficients) bool { return !f.matchesTarget(c.Target) })
	if len(left) == 0 {
		return quota.NotCovered, fmt.Sprintf("there is no formula for target=%s with these settings; set target to one of these: %s",
			strings.Join(f.Target, ","), listChoices(items, func(c proto.Coefficients) string { return c.Target }))
	}
	if slices.ContainsFunc(left, proto.Coefficients.IsLimit) {
		left = slices.DeleteFunc(left, func(c proto.Coefficients) bool { return !c.IsLimit() })
	}
	return quota.OutsideDomain, "this size is outside every formula's domain, so submit a matrix that covers it; the domains are: " +
		listChoices(left, func(c proto.Coefficients) string { return wording.Sizes(c.Domain) })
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
