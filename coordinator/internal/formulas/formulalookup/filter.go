package formulalookup

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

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

// Filter is a Request as a list of conditions. The zero value selects everything.
type Filter struct {
	request    Request
	conditions []condition
	// askedLimits are the values that were asked for, where the request has the swept ones of its upper limits.
	askedLimits map[string]int
}

// NewFilter returns the filter of a request. The book tells whether a version is a full or a shortened one.
func NewFilter(book revision.Book, q Request) Filter {
	params, askedLimits := raiseLimits(book, q)
	q.Params = book.SpellAsSwept(q.Workload, params)
	var wantEnv, wantChunk string
	if q.Env != nil {
		wantEnv = cmp.Or(proto.EnvString(q.Env), "none")
	}
	if q.ChunkSize >= 0 {
		wantChunk = strconv.Itoa(q.ChunkSize)
	}
	// 2.11.0 must not select 2.11.0+cu130 if a group has exactly 2.11.0.
	exactDriver, exactTorch := book.HasFormulasFor(q.Driver, q.Torch)
	// Likewise, a name that one of the fleet's GPUs reports means no other model.
	exactGPU := book.ListOriginsOfModel(q.GPU)
	type item = proto.Coefficients
	all := []condition{
		{"workload", q.Workload, func(c item) string { return c.Group.Workload.Name }, nil},
		{"origin", string(q.Origin), func(c item) string { return string(c.Origin) }, nil},
		{"gpu", q.GPU, func(c item) string { return c.Group.GPU },
			func(c item) bool {
				isShortName := !slices.Contains(exactGPU, c.Origin)
				return c.Group.GPU == q.GPU || (isShortName && cards.SameGPU(q.GPU, c.Group.GPU))
			}},
		{"param", proto.EnvString(q.Params), describeParams,
			func(c item) bool { return esmfold.HasParams(c.Group.Workload, q.Params) }},
		{"cuda", q.CUDA, func(c item) string { return c.Group.CUDA }, nil},
		{"torch", q.Torch, func(c item) string { return c.Group.Torch },
			func(c item) bool {
				return c.Group.Torch == q.Torch || (!exactTorch && answer.IsVersion(c.Group.Torch, q.Torch))
			}},
		{"quota_kind", string(q.QuotaKind), func(c item) string { return string(c.QuotaKind) }, nil},
		{"chunk_size", wantChunk, func(c item) string { return strconv.Itoa(c.Group.ChunkSize) }, nil},
		{"env", wantEnv, func(c item) string { return proto.EnvString(c.Group.Env) },
			func(c item) bool { return maps.Equal(q.Env, c.Group.Env) }},
		{"driver", q.Driver, func(c item) string { return c.Group.Driver },
			func(c item) bool {
				return c.Group.Driver == q.Driver || (!exactDriver && q.selectsDriver(c.Group.Driver))
			}},
	}
	conditions := lists.Keep(all, func(c condition) bool { return c.want != "" })
	return Filter{request: q, conditions: conditions, askedLimits: askedLimits}
}

// selectsDriver reports whether a driver's formulas can contribute to the answer.
func (q Request) selectsDriver(driver string) bool {
	return q.Driver == answer.AllDrivers || strings.Contains(q.Driver, ",") || answer.IsVersion(driver, q.Driver)
}

func (f Filter) matchesGroup(g proto.Group, origin proto.Origin, kind proto.QuotaKind) bool {
	item := proto.Coefficients{Group: g, Origin: origin, QuotaKind: kind}
	return !slices.ContainsFunc(f.conditions, func(c condition) bool { return !c.holds(item) })
}

// MatchesSet reports whether the request selects the group of some stored formulas.
func (f Filter) MatchesSet(set *registry.CoefficientSet) bool {
	return len(set.Models) > 0 && f.matchesGroup(set.Models[0].Group, set.Key.Origin, set.Key.QuotaKind)
}

// MatchesMissing reports whether the request asks for a formula that is missing.
func (f Filter) MatchesMissing(m proto.MissingFormula) bool {
	return f.matchesGroup(m.Group, m.Origin, m.QuotaKind) && slices.ContainsFunc(m.Targets, f.matchesTarget)
}

func (f Filter) matchesTarget(target string) bool {
	return len(f.request.Targets) == 0 || slices.Contains(f.request.Targets, target)
}

// SelectItems returns those of a group's formulas that have the wanted target and size.
func (f Filter) SelectItems(items []proto.Coefficients) (out []proto.Coefficients) {
	within := func(n int, r proto.Range) bool { return n == 0 || (n >= r[0] && n <= r[1]) }
	for _, c := range items {
		if f.request.Compact {
			c.Model = nil
		}
		hasSize := within(f.request.SeqLen, c.Domain.SeqLen) && within(f.request.Batch, c.Domain.Batch)
		if hasSize && f.matchesTarget(c.Target) {
			out = append(out, c)
		}
	}
	return out
}

// describeParams returns what a request may name of a formula's workload. A command's name stands for its text.
func describeParams(c proto.Coefficients) string {
	return cmp.Or(c.Group.Workload.DescribeCommandParams(), proto.EnvString(c.Group.Workload.Params))
}
