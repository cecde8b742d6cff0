package inventory

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// cellsPerCheck is how many cells a check runs. Each takes two runs, which leaves two of MaxRuns for repeats.
const cellsPerCheck = 2

// candidate is a cell that a check could run.
type candidate struct {
	record *registry.Record
	// rank holds the reasons against it, the strongest first.
	rank [5]float64
	// noise is that of its workload.
	noise proto.Bytes
}

// catalog is what the registry offers for checking the GPUs of one model and driver.
type catalog struct {
	candidates []candidate
	// inWork says that a sweep is still adding to them.
	inWork bool
}

// StartChecks returns the checks of some agents' GPUs. Those with the same model and driver get the same cells as far as
// they can run them. A GPU that can run none gets a check without cells, unless onlyReady is set: then it is left
// out, and so is one that will soon have more cells to choose from.
func StartChecks(v registry.View, agents []proto.AgentInfo, onlyReady bool) (starts []registry.StartCheck) {
	catalogs, startOf := findCandidates(v, agents), map[string]int{}
	for _, a := range agents {
		pool := poolOf(a.Origin, a.Stack)
		alike := fmt.Sprintf("%q %q %q", pool, a.Commands, a.Stack.Transformers) + describeCopies(a)
		at, known := startOf[alike]
		if !known {
			at, startOf[alike] = len(starts), len(starts)
			starts = append(starts, registry.StartCheck{Cells: catalogs[pool].choose(v, a)})
		}
		if n := len(starts[at].Cells); !onlyReady || n == cellsPerCheck || n > 0 && !catalogs[pool].inWork {
			starts[at].GPUs = append(starts[at].GPUs, a.ID)
		}
	}
	return slices.DeleteFunc(starts, func(s registry.StartCheck) bool { return len(s.GPUs) == 0 })
}

func (c *catalog) choose(v registry.View, a proto.AgentInfo) (cells []registry.CheckedCell) {
	for _, next := range c.candidates {
		if len(cells) == cellsPerCheck {
			break
		}
		if r := next.record; canRun(a, r.Cell) && hasVersion(v, a, r.Cell.Workload) {
			cells = append(cells, registry.CheckedCell{
				ID:       r.Key.Cell,
				Cell:     r.Cell,
				Boundary: r.Settled.Boundary.Boundary,
				Inexact:  !isExact(r) || next.noise > 0,
				Noise:    next.noise,
			})
		}
	}
	return cells
}

// hasVersion reports whether an agent has the version of a job that a result is for, as far as it tells.
func hasVersion(v registry.View, a proto.AgentInfo, w proto.Workload) bool {
	has := jobchange.Installed(v, a, w)
	return has.Status != registry.JobChanged && has.Workload.Equal(w)
}

// describeCopies returns the same text for agents that have the same copies of all jobs.
func describeCopies(a proto.AgentInfo) string {
	copies := map[proto.JobID]proto.CopyID{}
	for id, state := range a.Jobs {
		copies[id] = state.Copy
	}
	return fmt.Sprint(copies)
}

// canRun reports whether an agent has what a cell's workload needs.
func canRun(a proto.AgentInfo, c proto.Cell) bool {
	if text, isCommand := c.Workload.Command(); isCommand {
		return a.Commands[c.Workload.Name] == text
	}
	return c.Workload.Name != workloads.ESMFold || a.Stack.Transformers != ""
}

// findCandidates lists the tested cells for each model and driver of these agents, the best first. The best are exact, ran under
// the torch that most of those GPUs have, were used by their other checks, so that the readings can be compared, and are quick.
func findCandidates(v registry.View, agents []proto.AgentInfo) map[poolKey]*catalog {
	catalogs := map[poolKey]*catalog{}
	for _, a := range agents {
		catalogs[poolOf(a.Origin, a.Stack)] = &catalog{}
	}
	torches, used := map[poolKey]map[string]int{}, map[proto.CellID]int{}
	for _, gpu := range v.Inventory.GPUs {
		pool := poolOf(gpu.Origin, gpu.Stack)
		if catalogs[pool] == nil {
			continue
		}
		if torches[pool] == nil {
			torches[pool] = map[string]int{}
		}
		torches[pool][gpu.Stack.Torch]++
		if gpu.IsCurrent(gpu.Check) {
			for _, c := range gpu.Check.Cells {
				used[c.ID]++
			}
		}
	}
	noises := findNoise(v)
	for _, record := range v.Records.All() {
		pool := poolOfRecord(record)
		c := catalogs[pool]
		if c == nil || record.IsCheck() {
			continue
		}
		c.inWork = c.inWork || record.Settled == nil
		record = record.InForce()
		if run := certifyingRun(record); run != nil {
			noise := noises[record.Cell.Workload.Name]
			rank := [5]float64{
				float64(noise),
				choose(isExact(record), 0.0, 1),
				-float64(torches[pool][run.Stack.Torch]),
				-float64(used[record.Key.Cell]),
				run.Seconds,
			}
			c.candidates = append(c.candidates, candidate{record, rank, noise})
		}
	}
	for _, c := range catalogs {
		slices.SortFunc(c.candidates, func(a, b candidate) int {
			return cmp.Or(slices.Compare(a.rank[:], b.rank[:]), a.record.Key.Compare(b.record.Key))
		})
	}
	return catalogs
}

// isExact reports whether a settled cell was certified without a remark. A job that varies from run to run
// is not, and neither is a cell whose runs were shared between an odd GPU and others.
func isExact(r *registry.Record) bool {
	return r.Settled.State == proto.CellCertified && r.Settled.Reason == ""
}

// certifyingRun returns the run that passed at a cell's boundary, or nil if the cell is no good for a check.
// Its quota must be the allocator's, because the other kinds are not exact to the step.
func certifyingRun(r *registry.Record) *registry.Run {
	if r.Settled == nil || r.Cell.QuotaKind != proto.QuotaAllocator || r.Settled.Boundary.Boundary <= r.Cell.Step {
		return nil
	}
	for i := range r.Runs {
		if run := &r.Runs[i]; run.Quota == r.Settled.Boundary.Boundary && run.Outcome.Verdict() == proto.VerdictPass {
			return run
		}
	}
	return nil
}

func choose[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}
