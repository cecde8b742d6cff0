// Package variant tells apart the variants of a workload, which are the sets of parameters that it was swept with.
// A command line or a job's version is no part of a variant.
//
// A request that matches several variants stands for the one that was swept first, so a later sweep cannot change
// what it means. Variants that were first swept together must be named, unless one has none of the parameters in
// which they differ. Start reading at KeepFirst.
package variant

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/workloads/presets"
	"github.com/oomfleet/oomfleet/proto"
)

// KeepFirst returns the items of the variant that was swept first, and the others. sweptAt gives the raft index at
// which an item was first asked for. It is 0 for imports and for results of releases up to 0.7.0, which all tie.
func KeepFirst[T any](items []T, workloadOf func(T) proto.Workload, sweptAt func(T) uint64) (first, later []T) {
	if len(items) == 0 {
		return nil, nil
	}
	earliest := slices.Min(lists.Map(items, sweptAt))
	tied := lists.Map(lists.Keep(items, func(item T) bool { return sweptAt(item) == earliest }), workloadOf)
	names := NamesAmong(tied)
	isOneSweep := earliest > 0 && earliest < math.MaxUint64
	if plain := lists.Keep(tied, names.SetsNone); isOneSweep && len(plain) > 0 {
		tied = plain
	}
	isFirst := map[string]bool{}
	for _, w := range tied {
		isFirst[Key(w)] = true
	}
	for _, item := range items {
		if isFirst[Key(workloadOf(item))] {
			first = append(first, item)
		} else {
			later = append(later, item)
		}
	}
	return first, later
}

// Key is equal for the workloads of one variant.
func Key(w proto.Workload) string {
	return fmt.Sprintf("%q %q", w.Name, w.WithoutVersion().Params)
}

// Difference returns the parameters with which a request selects one variant and not another. A parameter that only
// the other has is empty, which a request takes for "not set".
func Difference(wanted, other proto.Workload) map[string]string {
	own := wanted.WithoutVersion().Params
	others := other.WithoutVersion().Params
	difference := map[string]string{}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(own)), slices.Collect(maps.Keys(others))) {
		if own[name] != others[name] {
			difference[name] = own[name]
		}
	}
	return difference
}

// DescribeOthers returns the note for a request that matched later variants too, or "" if there are none.
func DescribeOthers(chosen proto.Workload, later []proto.Workload) string {
	if len(later) == 0 {
		return ""
	}
	own := map[string]string{}
	for _, other := range later {
		maps.Copy(own, Difference(chosen, other))
	}
	others := lists.Distinct(later, func(other proto.Workload) string {
		return proto.EnvString(Difference(other, chosen))
	})
	const mostNamed = 3
	return fmt.Sprintf("this is for %s with %.200s, which was swept first; for %.300s, name that with param",
		chosen.Name, proto.EnvString(own), lists.JoinFirst(others, mostNamed))
}

// Describe returns the parameters that a workload's name does not imply, as KEY=VALUE. It leaves out the defaults of a
// built-in workload, the model, which Workload.String shows, and a command line, which the name stands for.
func Describe(w proto.Workload) string {
	defaults := presets.Defaults(w.Name)
	shown := maps.Clone(w.Params)
	maps.DeleteFunc(shown, func(name, value string) bool { return name == "model" || defaults[name] == value })
	if _, isCommand := w.Command(); isCommand {
		delete(shown, proto.ParamCommand)
	}
	return proto.EnvString(shown)
}
