//go:build long

package fleetbench

import (
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// comparedSizes is at how many random sizes each group's formula is compared with the exact boundary.
const comparedSizes = 15

// measureWaste returns the median share by which the formulas for the cap lie above the boundary.
func (f *fleet) measureWaste(play job) float64 {
	query := url.Values{"origin": {"simulated"}, "target": {proto.TargetCap}, "driver": {drivers()[0]}}
	list, err := f.client.Coefficients(f.b.Context(), query)
	must(f.b, err)
	var shares []float64
	for _, pieces := range lists.Group(list.Coefficients, registry.KeyOf) {
		g := pieces[0].Group
		span := formulaset.Set(pieces).Sizes().Span()
		random := rand.New(rand.NewPCG(1, 1))
		draw := func(r proto.Range) int { return r[0] + random.IntN(r[1]-r[0]+1) }
		for range comparedSizes {
			cell := proto.Cell{Workload: g.Workload, Driver: g.Driver, ChunkSize: g.ChunkSize, Env: g.Env,
				QuotaKind: proto.QuotaAllocator, SeqLen: draw(span.SeqLen), Batch: draw(span.Batch)}
			shares = append(shares, f.compareWithBoundary(pieces, cell, play))
		}
	}
	slices.Sort(shares)
	return shares[len(shares)/2]
}

// compareWithBoundary returns the share by which a cell's formula lies above its boundary. It fails below 0.
func (f *fleet) compareWithBoundary(pieces []proto.Coefficients, cell proto.Cell, play job) float64 {
	i := slices.IndexFunc(pieces, func(c proto.Coefficients) bool { return c.Domain.Contains(cell.SeqLen, cell.Batch) })
	if i < 0 {
		f.b.Fatalf("%s has no formula", cell)
	}
	settings, err := allocator.SettingsFromEnv(cell.AllocatorEnv())
	must(f.b, err)
	settings = settings.WithTies(allocator.TieRulesOf(sim.Torch))
	// Under some settings a recording fills the card, and cannot be replayed. The job's tensors are the same under all.
	recorded := cell
	recorded.Env = maps.Clone(cell.Env)
	delete(recorded.Env, allocator.EnvConf)
	trial, err := play(proto.Task{Kind: proto.TaskRecord, Cell: recorded})
	must(f.b, err)
	exact, err := allocator.Sweep(trial.Events, allocator.SweepOptions{Settings: settings,
		Recorded: allocator.Settings{Ties: settings.Ties}, OneLayout: true, BoundaryOnly: true, SkipSafe: true})
	must(f.b, err)
	limit := pieces[i].Bytes(cell.SeqLen, cell.Batch)
	if exact.Boundary == 0 || limit < proto.Bytes(exact.Boundary) {
		f.b.Errorf("the formula gives %s a cap of %s, want at least %s", cell, limit, proto.Bytes(exact.Boundary))
	}
	return float64(limit)/float64(exact.Boundary) - 1
}
