package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// jobOf says what a pair means for a job of it; nil where a boundary is missing.
// outside is what a process of the group holds beside the allocator on each side.
func jobOf(p pair, basis Basis, outside [2]proto.Bytes) *Job {
	old := p.before.Boundary.Boundary
	if old == 0 || p.after.Boundary.Boundary == 0 {
		return nil
	}
	return &Job{FitsOldQuota: passes(p.after.Boundary, old), NeedBefore: cardNeed(p.before, basis, outside[0]), NeedAfter: cardNeed(p.after, basis, outside[1])}
}

// passes reports whether a quota passes for sure: at or above the boundary, or
// between the bands where they are known.
func passes(b proto.Boundary, quota proto.Bytes) bool {
	inBand := slices.ContainsFunc(b.FailBands, func(band proto.Band) bool { return quota >= band.From && quota <= band.To })
	return quota >= b.Boundary || b.BandsKnown && b.LowestPass != 0 && quota >= b.LowestPass && !inBand
}

// cardNeed is what a job takes of a card at the least: under an allocator quota
// its boundary and what the process holds beside the allocator, by its own
// recordings or, without any, by the group's; 0 where nothing was recorded. The
// other kinds limit the whole already.
func cardNeed(c proto.CellReport, basis Basis, outside proto.Bytes) proto.Bytes {
	if basis.QuotaKind != proto.QuotaAllocator {
		return c.Boundary.Boundary
	}
	if outside = cmp.Or(beside(c), outside); outside == 0 {
		return 0
	}
	return c.Boundary.Boundary + outside
}

// beside is the most that a cell's recordings held beside the allocator: the
// context and the modules, which no length moves much.
func beside(c proto.CellReport) proto.Bytes {
	var most proto.Bytes
	for _, pt := range points(c) {
		if pt.Process > 0 && pt.Reserved > 0 {
			most = max(most, proto.Bytes(pt.Process-pt.Reserved))
		}
	}
	return most
}

// outsideOf returns the most that a group's recordings held outside the allocator, before and after.
func outsideOf(pairs []pair) (outside [2]proto.Bytes) {
	for _, p := range pairs {
		outside = [2]proto.Bytes{max(outside[0], beside(p.before)), max(outside[1], beside(p.after))}
	}
	return outside
}

// jobs lists the cells that no longer fit their old boundary, or the card that was asked about.
func jobs(cells []Cell, card proto.Bytes) Jobs {
	j := Jobs{QuotaTooSmall: []string{}, CardTooSmall: []string{}, Card: card}
	sized, held := 0, 0
	for _, c := range cells {
		if c.Job != nil && !c.Job.FitsOldQuota {
			j.QuotaTooSmall = append(j.QuotaTooSmall, c.Name())
		}
		if c.Job == nil || c.Job.NeedBefore == 0 || c.Job.NeedAfter == 0 {
			continue
		}
		if sized++; c.Job.NeedBefore > card {
			continue
		}
		if held++; c.Job.NeedAfter > card {
			j.CardTooSmall = append(j.CardTooSmall, c.Name())
		}
	}
	say := func(format string, args ...any) { j.Sentences = append(j.Sentences, fmt.Sprintf(format, args...)) }
	switch n := len(j.CardTooSmall); {
	case card == 0 || sized == 0:
	case n > 0:
		say("A card of %v no longer holds %s that it held before: %s.", card, lists.Counted(n, "cell"), strings.Join(j.CardTooSmall, ", "))
	case held == 0:
		say("A card of %v was already too small for all %s.", card, lists.Counted(sized, "cell"))
	default:
		say("A card of %v still holds every cell that it held before (%d of %d).", card, held, sized)
	}
	return j
}

// Name is the cell for people, without its driver.
func (c Cell) Name() string {
	return nameOf(proto.CellReport{SeqLen: c.SeqLen, Batch: c.Batch, ChunkSize: c.ChunkSize, Env: c.Env,
		Variant: c.Variant})
}
