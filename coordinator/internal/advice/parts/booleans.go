package parts

import (
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// SpellAsSwept is variant.SpellAsSwept for all that was swept or imported of a workload. An empty name stands for
// every workload.
func (f *Fleet) SpellAsSwept(name string, asked map[string]string) map[string]string {
	return variant.SpellAsSwept(asked, func(yield func(proto.Workload) bool) {
		for w := range f.Workloads() {
			if (name == "" || w.Name == name) && !yield(w) {
				return
			}
		}
	})
}
