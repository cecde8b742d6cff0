package api

import (
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// missingFormulas follows the registry, so that a request pays only for what has changed since the last one.
type missingFormulas struct {
	mu     sync.Mutex // guards groups
	groups plan.Groups
}

// list returns the wanted groups that lack a formula.
func (m *missingFormulas) list(view registry.View, wanted func(proto.MissingFormula) bool) []proto.MissingFormula {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(m.groups.Missing(view), func(f proto.MissingFormula) bool { return !wanted(f) })
}

// ofSweep returns those of a sweep's groups.
func (m *missingFormulas) ofSweep(view registry.View, r proto.Report) []proto.MissingFormula {
	keyOf := func(g proto.Group, kind proto.QuotaKind, origin proto.Origin) registry.GroupKey {
		return registry.AnyTorchKey(proto.Coefficients{Group: g, QuotaKind: kind, Origin: origin})
	}
	swept := map[registry.GroupKey]bool{}
	for _, c := range r.Cells {
		swept[keyOf(proto.Group{Workload: c.Workload, GPU: c.GPU, Driver: c.Driver, ChunkSize: c.ChunkSize, Env: c.Env}, c.QuotaKind, c.Origin)] = true
	}
	return m.list(view, func(f proto.MissingFormula) bool {
		return f.Reason != proto.MissingRunning && swept[keyOf(f.Group, f.QuotaKind, f.Origin)]
	})
}
