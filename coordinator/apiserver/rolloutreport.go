package apiserver

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// fleetSide returns one side of a comparison, with what only the fleet knows of it.
func fleetSide(a quota.Adviser, id proto.MatrixID, gpu, driver string) (diff.Side, error) {
	sweep := a.View.Sweeps[id]
	if sweep == nil {
		return diff.Side{}, fmt.Errorf("compare %q: %w", id, coordinator.ErrUnknownSweep)
	}
	if earlier, hasChanged := a.View.WithoutRunsOfNextVersions(sweep); hasChanged {
		a.View = earlier
		a.Index = &quota.Index{}
	}
	side := diff.Side{Name: string(id), GPU: gpu, Driver: driver, Agents: a.Agents()}
	side.Report, _ = a.View.Report(id)
	cells := side.Report.Cells
	if gpu != "" {
		cells = diff.OnGPU(side.Report, gpu).Cells
	}
	cells = slices.DeleteFunc(slices.Clone(cells), func(c proto.CellReport) bool { return driver != "" && c.Driver != driver })
	if earlier, replaced := viewBeforeRemeasuring(a.View, sweep, cells); replaced {
		a.View, a.Index = earlier, &quota.Index{}
	} else {
		side.NotCovered = findUncovered(a, cells)
	}
	a.View.Inventory = registry.Inventory{} // what answers add for today's GPUs would hide the very change that a sweep shows
	askFleet(a, &side)
	addHosts(a.View, &side, cells)
	return side, nil
}

// findUncovered returns the warnings of the fleet's answers for one cell of each of a sweep's jobs. They depend on the
// job and the GPUs, and hardly on the size.
func findUncovered(a quota.Adviser, cells []proto.CellReport) (warnings []string) {
	measured := lists.Keep(cells, func(c proto.CellReport) bool { return c.Boundary.Boundary > 0 })
	names := variant.NamesOf(cells, func(c proto.CellReport) proto.Workload { return c.Workload })
	for _, ofJob := range lists.Group(measured, func(c proto.CellReport) string { return names.Name(c.Workload) }) {
		q := questionAbout(ofJob[0])
		// A host with another version of the job has results of its own.
		q.Params = map[string]string{}
		maps.Copy(q.Params, names.Params(ofJob[0].Workload))
		maps.Copy(q.Params, ofJob[0].Workload.WithoutVersion().Params)
		q.ExactParams = false
		answer, _ := a.Recommend(q) // the report says so if a cell no longer fits
		warnings = lists.AddNew(warnings, answer.NotCovered()...)
	}
	return warnings
}

func questionAbout(c proto.CellReport) answer.Question {
	subject := answer.Subject{
		Workload:  c.Workload.Name,
		Params:    c.Workload.Params,
		GPU:       c.GPU,
		Driver:    c.Driver,
		ChunkSize: c.ChunkSize,
		Env:       c.Env,
	}
	return answer.Question{Subject: subject, SeqLen: c.SeqLen, Batch: c.Batch, Kind: c.QuotaKind, Origin: c.Origin,
		ExactParams: true}
}

// askFleet makes one side of a comparison use the same answers as /v1/quota.
func askFleet(a quota.Adviser, side *diff.Side) {
	question := func(c proto.CellReport) answer.Question {
		q := questionAbout(c)
		q.Torch = c.Torch
		if c.Stack != nil {
			q.Torch = c.Stack.Torch
		}
		return q
	}
	side.Size = func(c proto.CellReport) (diff.Size, bool) {
		replicas, err := a.ReplicasOn(question(c), 0)
		result := replicas.At
		if err != nil { // the job does not fit the card, or the card is not known
			result, err = a.Recommend(question(c))
		}
		return diff.Size{
			Cap:         result.AllocatorCap,
			Reserve:     result.Reserve,
			Card:        result.CardTotal,
			JobsPerCard: replicas.Replicas,
		}, err == nil
	}
	side.Longest = func(c proto.CellReport) int {
		if largest, err := a.FindLargest(question(c), 0); err == nil && largest.LimitedBy != "domain" {
			return largest.Value
		}
		return 0
	}
}

// addHosts adds where and when a side's cells ran. An agent that the fleet has forgotten is named by its id.
func addHosts(v registry.View, side *diff.Side, cells []proto.CellReport) {
	agents, hosts, onlyOdd := map[proto.AgentID]proto.AgentInfo{}, map[string]bool{}, true
	for _, a := range side.Agents {
		agents[a.ID] = a
	}
	for _, c := range cells {
		for _, run := range v.Records.Get(registry.Key{Origin: c.Origin, Cell: c.ID}).Runs {
			a := agents[run.Agent]
			hosts[cmp.Or(a.Host, "agent "+string(run.Agent))] = true
			// One that differs only from outdated results is not odd: those have to be measured again.
			isOdd := a.Check != nil && a.Check.Verdict == proto.GPUDiffers && !a.Check.OutOfDate
			onlyOdd = onlyOdd && isOdd
			if run.AppliedTime.After(side.Finished) {
				side.Finished = run.AppliedTime
			}
		}
	}
	side.Hosts = slices.Sorted(maps.Keys(hosts))
	if onlyOdd {
		side.OddHosts = side.Hosts
	}
}
