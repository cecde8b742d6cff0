package apiserver

import (
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// missingFormulas follows the registry, so that a request pays only for what has changed since the last one.
type missingFormulas struct {
	mu     sync.Mutex // guards groups
	groups plan.Groups
}

// list returns the groups that lack a formula, among those that a request selects.
func (m *missingFormulas) list(book revision.Book, q formulalookup.Request) []proto.MissingFormula {
	filter := formulalookup.NewFilter(book, q)
	if !q.NamesWorkloadAndEnv() {
		return lists.Keep(m.all(book.View), filter.MatchesMissing)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return lists.Keep(m.groups.MissingOf(book.View, q.Workload, q.Env), filter.MatchesMissing)
}

// all returns every group that lacks a formula.
func (m *missingFormulas) all(view registry.View) []proto.MissingFormula {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.groups.Missing(view)
}
