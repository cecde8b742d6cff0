package checkruns

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// mostUnusable is how many sizes of a domain that were never run may be unusable, before the rest is taken to be.
const mostUnusable = 10_000

// Zone is a part of a formula's sizes in which a run must lie before they count as checked.
type Zone struct {
	Sizes formulaset.Sizes
	// Why is the reason that a run in the zone is given.
	Why string
}

// Contains reports whether a size lies in the zone.
func (z Zone) Contains(s Size) bool { return z.Sizes.Contains(s.SeqLen, s.Batch) }

// ListZones returns the zones of the sizes that a formula has gained beside those that are checked. They are the
// longest quarter of the new sizes, the upper half of any larger batches, and each side that grew downwards.
func ListZones(gained, checked formulaset.Sizes) (zones []Zone) {
	span := gained.Span()
	var old proto.Domain
	if len(checked) > 0 {
		old = checked.Span()
	}
	add := func(lengths, batches proto.Range, why string) {
		if sizes := gained.Within(proto.Domain{SeqLen: lengths, Batch: batches}); len(sizes) > 0 {
			zones = append(zones, Zone{sizes, why})
		}
	}
	add(topPart(span.SeqLen, old.SeqLen[1], 4), span.Batch, "at the long end")
	if len(checked) > 0 && span.Batch[1] > old.Batch[1] {
		add(span.SeqLen, topPart(span.Batch, old.Batch[1], 2), "at a large batch size")
	}
	add(proto.Range{span.SeqLen[0], old.SeqLen[0] - 1}, span.Batch, "among the new, shorter lengths")
	add(span.SeqLen, proto.Range{span.Batch[0], old.Batch[0] - 1}, "among the new, smaller batch sizes")
	return zones
}

// topPart returns the last of n equal parts of a range. If the range reaches above an old end, only that part counts.
func topPart(r proto.Range, oldEnd, n int) proto.Range {
	if r[1] > oldEnd {
		r[0] = max(r[0], oldEnd+1)
	}
	return proto.Range{r[1] - (r[1]-r[0])/n, r[1]}
}

// CanRunIn reports whether a zone has a size left for a check run.
func (g Group) CanRunIn(z Zone) bool {
	_, found := newChooser(g).findFirst(z)
	return found
}

// pickInZones returns a size for each of the group's zones. One size may serve several.
func (c *chooser) pickInZones(most int) (picks []Pick) {
	for _, z := range c.Zones {
		isServed := slices.ContainsFunc(picks, func(p Pick) bool { return z.Contains(p.Size) })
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

// pickIn returns a random length of a zone at its smallest batch size, which costs least and is used most. If few of
// those are usable, it returns the zone's first usable size.
func (c *chooser) pickIn(z Zone) (Size, bool) {
	span := z.Sizes.Span()
	for range candidates {
		s, found := c.draw(Size{span.SeqLen[0], span.Batch[0]}, Size{span.SeqLen[1], span.Batch[0]})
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
				if s, usable := c.accept(Size{length, batch}); usable {
					return s, true
				}
			}
		}
	}
	return Size{}, false
}
