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

// all returns every group that lacks a formula.
func (m *missingFormulas) all(view registry.View) []proto.MissingFormula {
	return m.list(view, func(proto.MissingFormula) bool { return true })
}
