package variant

import (
	"cmp"
	"maps"

	"github.com/oomfleet/oomfleet/internal/memory/workloads/presets"
	"github.com/oomfleet/oomfleet/proto"
)

// Names names the variants in a list by the parameters in which they differ. The zero value names none.
type Names struct {
	// varying has those parameters for each workload's name.
	varying map[string]map[string]bool
}

// NamesOf compares the workloads of some items.
func NamesOf[T any](items []T, workloadOf func(T) proto.Workload) Names {
	names := Names{varying: map[string]map[string]bool{}}
	first := map[string]proto.Workload{}
	for _, item := range items {
		w := workloadOf(item)
		if _, isKnown := first[w.Name]; !isKnown {
			first[w.Name] = w
			names.varying[w.Name] = map[string]bool{}
		}
		if w.Equal(first[w.Name]) {
			continue
		}
		for name := range Difference(w, first[w.Name]) {
			names.varying[w.Name][name] = true
		}
	}
	return names
}

// NamesAmong is NamesOf for workloads.
func NamesAmong(all []proto.Workload) Names {
	return NamesOf(all, func(w proto.Workload) proto.Workload { return w })
}

// Params returns those of a workload's parameters in which the variants differ. It is nil if there is only one
// variant. A parameter that this one lacks is empty, which a request takes for "not set".
func (n Names) Params(w proto.Workload) map[string]string {
	if len(n.varying[w.Name]) == 0 {
		return nil
	}
	params := map[string]string{}
	for name := range n.varying[w.Name] {
		params[name] = w.Params[name]
		if w.Name == presets.ESMFold && name == "convert" {
			params[name] = cmp.Or(params[name], "cpu")
		}
	}
	return params
}

// Name returns Params as KEY=VALUE pairs, with which a request selects the variant.
func (n Names) Name(w proto.Workload) string { return proto.EnvString(n.Params(w)) }

// Label sets the field Variant in the cells of a sweep.
func Label(cells []proto.CellReport) {
	names := NamesOf(cells, func(c proto.CellReport) proto.Workload { return c.Workload })
	for i := range cells {
		cells[i].Variant = names.Name(cells[i].Workload)
	}
}

// SetsNone reports whether a variant lacks all the parameters in which the variants differ.
func (n Names) SetsNone(w proto.Workload) bool {
	for name := range n.varying[w.Name] {
		if _, isSet := w.Params[name]; isSet {
			return false
		}
	}
	return true
}

// Common returns a workload without the parameters in which the variants differ. If there are some, it has no job
// version either, since each variant has its own.
func (n Names) Common(w proto.Workload) proto.Workload {
	if len(n.varying[w.Name]) == 0 {
		return w
	}
	w = w.WithJobVersion("")
	w.Params = maps.Clone(w.Params)
	maps.DeleteFunc(w.Params, func(name, _ string) bool { return n.varying[w.Name][name] })
	return w
}
