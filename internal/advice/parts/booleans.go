package parts

import (
	"iter"

	"github.com/oomfleet/oomfleet/internal/advice/variant"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// SpellAsSwept is variant.SpellAsSwept for all that was swept or imported of a workload. An empty name stands for
// every workload.
func SpellAsSwept(view registry.View, name string, asked map[string]string) map[string]string {
	return variant.SpellAsSwept(asked, func(yield func(proto.Workload) bool) {
		for w := range listWorkloads(view) {
			if (name == "" || w.Name == name) && !yield(w) {
				return
			}
		}
	})
}

func listWorkloads(view registry.View) iter.Seq[proto.Workload] {
	return func(yield func(proto.Workload) bool) {
		for _, set := range view.Coefficients {
			if len(set.Models) > 0 && !yield(set.Models[0].Group.Workload) {
				return
			}
		}
		for _, sweep := range view.Sweeps {
			for _, w := range view.JobsOf(sweep) {
				if !yield(w) {
					return
				}
			}
		}
	}
}
