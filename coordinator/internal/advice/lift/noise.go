package lift

import (
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// findNewNoise returns what every piece gets, so that it has as much room for noise as a quota.
func (g *Group) findNewNoise() proto.Bytes { return g.situation().NoiseBeyond(g.Fit) }

// IsRaisedForNoise reports whether the job's runs have shown more noise than the fit includes.
func (g *Group) IsRaisedForNoise() bool { return g.findNewNoise() > 0 }

// doubtRoomForNoise warns if a pinned piece lies below today's, and so close to the need of one of its sizes that runs
// have already differed by more. It need not have the whole margin, or each small rise of that would end its trust.
func (g *Group) doubtRoomForNoise(pinned proto.Coefficients) warning.Warning {
	spread := g.situation().ShownSpread()
	if spread == 0 || formulaset.Lack(pinned, g.Serve()) < proto.MiB {
		return warning.Warning{}
	}
	context := formulaset.Context(pinned)
	// The allocator grows in pages or segments, so further tensors may take up to one more than their size.
	wanted := spread + sizing.Pages.Fixed()
	for _, n := range g.listNeedsOfPin(pinned, true) {
		// What high runs have added to a need is a part of the noise.
		room := pinned.Bytes(n.SeqLen, n.Batch) - context - (n.Bytes - n.Excess)
		if pinned.Domain.Contains(n.SeqLen, n.Batch) && room < wanted {
			return wording.NoRoomForNoise(spread)
		}
	}
	return warning.Warning{}
}
