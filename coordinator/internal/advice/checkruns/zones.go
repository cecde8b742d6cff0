package checkruns

import (
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// mostUnusable is how many sizes of a domain that were never run may be unusable, before the rest is taken to be.
const mostUnusable = 10_000

// Zone is some sizes among which a check run must lie, before runs vouch for all sizes of a formula.
type Zone struct {
	Sizes formulaset.Sizes
	// Why is the reason that a run in the zone is given.
	Why string
	// aim says which of its sizes is best.
	aim aim
}

type aim int

const (
	anywhere aim = iota
	largest
	smallest
)

// isReachedBy reports whether a size is at least as long and as large as one of the zone's.
func (z Zone) isReachedBy(s Size) bool {
	return len(z.Sizes.Within(proto.Domain{SeqLen: proto.Range{1, s.SeqLen}, Batch: proto.Range{1, s.Batch}})) > 0
}

// Contains reports whether a size lies in the zone.
func (z Zone) Contains(s Size) bool { return z.Sizes.Contains(s.SeqLen, s.Batch) }

// ListCorners returns a zone for each corner of a formula's sizes that no run lies beyond. lacking are those of its
// sizes that do not lie between runs.
func ListCorners(lacking, between formulaset.Sizes) (zones []Zone) {
	all := slices.Concat(lacking, between)
	for _, d := range lacking {
		above := proto.Domain{
			SeqLen: proto.Range{d.SeqLen[1], math.MaxInt},
			Batch:  proto.Range{d.Batch[1], math.MaxInt},
		}
		below := proto.Domain{SeqLen: proto.Range{1, d.SeqLen[0]}, Batch: proto.Range{1, d.Batch[0]}}
		if all.Within(above).Count() == 1 {
			zones = append(zones, Zone{formulaset.Sizes{d}, "at a corner that has not run", largest})
		}
		if all.Within(below).Count() == 1 {
			zones = append(zones, Zone{formulaset.Sizes{d}, "at the smallest size, which has not run", smallest})
		}
	}
	return zones
}

// ListFarEnds returns the zones in which check runs must pass, so that they reach as far as the sizes between runs do.
// checked is how far they reach already.
func ListFarEnds(sizes, between formulaset.Sizes, checked Size) (zones []Zone) {
	wanted := sizes.Without(sizes.Without(between...)...)
	if len(wanted) == 0 {
		return nil
	}
	span := wanted.Span()
	least := formulaset.LeastCheck(Size{SeqLen: span.SeqLen[1], Batch: span.Batch[1]})
	if checked.SeqLen < span.SeqLen[1] {
		longest := proto.Domain{SeqLen: proto.Range{least.SeqLen, span.SeqLen[1]}, Batch: span.Batch}
		zones = append(zones, Zone{Sizes: wanted.Within(longest), Why: "at the long end"})
	}
	if checked.Batch < span.Batch[1] {
		largest := proto.Domain{SeqLen: span.SeqLen, Batch: proto.Range{least.Batch, span.Batch[1]}}
		zones = append(zones, Zone{Sizes: wanted.Within(largest), Why: "at a large batch size"})
	}
	return zones
}

// guessShare is the part of the swept lengths from which on a stretch with guessed tensors is worth a further run.
const guessShare = 16

// ListGuessZones returns a zone for each of some stretches of lengths at which a memory model guesses much, the widest
// first. A run in the middle settles the guess, or shows that it concerns only one half. They share a round, since the
// model is built again after each, unless they would take the place of its other test runs. There are none before the
// planned runs are done, and they leave enough runs for two rounds after a miss.
func (g Group) ListGuessZones(guessed []proto.Range, sizes proto.Domain) (zones []Zone) {
	if len(g.Runs) < g.Planned {
		return nil
	}
	room := g.Limit - 2*FewestAfterMiss - len(g.Runs)
	if countRuns(g) > 0 {
		room = min(room, 1)
	}
	batch := min(max(sizes.Batch[0], 2), sizes.Batch[1]) // a batch of one has variants of its own

	for _, lengths := range guessed {
		isWide := guessShare*(lengths[1]-lengths[0]) > sizes.SeqLen[1]-sizes.SeqLen[0]
		if !isWide || len(zones) >= room {
			break
		}
		upperHalf := proto.Range{(lengths[0]+lengths[1])/2 | 1, lengths[1]}
		zone := proto.Domain{SeqLen: upperHalf, Batch: proto.Range{batch, batch}}
		zones = append(zones, Zone{formulaset.Sizes{zone}, "where tensors are guessed", smallest})
	}
	return zones
}

const whyHigh = "where far more is predicted than a larger run needed"

// ListHighZones returns a zone for each of some domains that begin with a prediction far above what a larger run
// needed. They wait for the planned runs, which mostly show the same. A model that a run has refuted gets as many more
// runs as one that has missed, and no more. listHigh may be slow.
func (g Group) ListHighZones(listHigh func() []proto.Domain, isRefuted bool) (zones []Zone) {
	room := g.Limit - len(g.Runs)
	if isRefuted {
		room = min(room, g.Planned+FewestAfterMiss-len(g.Runs))
	}
	if len(g.Runs) < g.Planned || room <= 0 {
		return nil
	}

	high := listHigh()
	for _, d := range high[:min(len(high), room)] {
		zones = append(zones, Zone{formulaset.Sizes{d}, whyHigh, smallest})
	}
	return zones
}

// addInZones adds up to room sizes to a round, so that it has one for each zone. One size may serve several.
func (c *chooser) addInZones(picks []Pick, room int) []Pick {
	most := len(picks) + room
	for _, z := range c.Zones {
		isServed := z.aim == anywhere && slices.ContainsFunc(picks, func(p Pick) bool { return z.isReachedBy(p.Size) })
		if isServed || len(picks) >= most {
			continue
		}
		if s, found := c.pickIn(z); found {
			picks = append(picks, Pick{s, z.Why})
			c.known = append(c.known, s)
		}
	}
	return picks
}

// pickIn returns the size that a zone aims at. Without an aim, that is a random length at its smallest batch size,
// which costs least and is used most. If few of those are usable, it is the zone's first usable size.
func (c *chooser) pickIn(z Zone) (Size, bool) {
	switch z.aim {
	case largest:
		return c.findLast(z)
	case smallest:
		return c.findFirst(z)
	case anywhere:
	}
	span := z.Sizes.Span()
	for range candidates {
		s, found := c.draw(Size{SeqLen: span.SeqLen[0], Batch: span.Batch[0]},
			Size{SeqLen: span.SeqLen[1], Batch: span.Batch[0]})
		if found && z.Contains(s) {
			return s, true
		}
	}
	return c.findFirst(z)
}

// findFirst returns a zone's first usable size that was not run, if there is one.
func (c *chooser) findFirst(z Zone) (Size, bool) {
	for _, d := range z.Sizes {
		shortest := (d.SeqLen[0] + c.stride - 1) / c.stride * c.stride
		tries := len(c.known) + mostUnusable
		for batch := d.Batch[0]; batch <= d.Batch[1] && tries > 0; batch++ {
			for length := shortest; length <= d.SeqLen[1] && tries > 0; length += c.stride {
				tries--
				if s, usable := c.accept(Size{SeqLen: length, Batch: batch}); usable {
					return s, true
				}
			}
		}
	}
	return Size{}, false
}

// findLast returns the longest usable size at a zone's largest batch size that has one.
func (c *chooser) findLast(z Zone) (Size, bool) {
	d := z.Sizes.Span()
	tries := len(c.known) + mostUnusable
	for batch := d.Batch[1]; batch >= d.Batch[0]; batch-- {
		for length := d.SeqLen[1]; length >= d.SeqLen[0] && tries > 0; length -= c.stride {
			tries--
			if s, usable := c.accept(Size{SeqLen: length, Batch: batch}); usable && z.Contains(s) {
				return s, true
			}
		}
	}
	return Size{}, false
}
