package parts

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/security/credential"
)

// ListSweptVariables returns the names of the variables that a sweep of a question's workload has set, apart from the
// allocator's. A job that has one of them needs the answer for its own value. It leaves out the credentials of old
// matrices, so that no job sends its own.
func (f *Fleet) ListSweptVariables(q answer.Question) []string {
	names := map[string]bool{}
	for _, table := range f.Tables(f.WithOrigin(q).Origin, q.Workload) {
		for name, value := range table.Group.Env {
			if !credential.Is(name, value) {
				names[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}
