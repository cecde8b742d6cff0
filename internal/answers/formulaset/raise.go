package formulaset

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Raise returns a cap or reserve formula that is at least c, and at least each of the others, wherever their
// domains overlap. The CUDA context becomes the largest of all, because a job may fill the largest cap under
// the driver with the largest context. The result has the warnings of all of them, and the fewest check runs.
func Raise(c proto.Coefficients, others []proto.Coefficients) proto.Coefficients {
	warnings := Warnings(c)
	c.Terms = slices.Clone(c.Terms)
	length, batch := c.Domain.SeqLen[1], c.Domain.Batch[1]
	// Growing terms go first, so that a difference at the largest size does not cost the small ones as much.
	if i := slices.IndexFunc(others, func(o proto.Coefficients) bool { return o.Domain.Contains(length, batch) }); i >= 0 {
		if own, other := growth(c, length, batch), growth(others[i], length, batch); own > 0 {
			corner := proto.Domain{SeqLen: proto.Range{length, length}, Batch: proto.Range{batch, batch}}
			scaleGrowth(c.Terms, max(1, min(other, own+shortfall(c, others[i], corner))/own))
		}
	}
	for _, o := range others {
		if shared := overlap(c.Domain, o.Domain); Area(shared) > 0 {
			c = Add(c, "context", termValue(o, "context")-termValue(c, "context"))
			c = Add(c, "slack", shortfall(c, o, shared))
			c.Checked = leastChecked(c.Checked, o.Checked)
			c.ResidualMaxRel = max(c.ResidualMaxRel, o.ResidualMaxRel)
			warnings = warnings.With(Warnings(o)...)
		}
	}
	return WithWarnings(c, warnings)
}

// Context returns the part of a reserve that lies outside the allocator. It is 0 for a cap.
func Context(c proto.Coefficients) proto.Bytes { return proto.Bytes(termValue(c, "context")) }

// WithContext returns a reserve with another context.
func WithContext(c proto.Coefficients, context proto.Bytes) proto.Coefficients {
	c.Terms = slices.Clone(c.Terms)
	for i, t := range c.Terms {
		if t.Name == "context" && proto.Bytes(t.Value) != context {
			c.Terms[i] = proto.Term{
				Name:  t.Name,
				Unit:  t.Unit,
				Value: float64(context),
				Lo:    float64(context),
				Hi:    float64(context),
			}
		}
	}
	return c
}

// Add returns the formula with more bytes in a constant term. It ignores an amount below zero.
func Add(c proto.Coefficients, name string, bytes float64) proto.Coefficients {
	if bytes <= 0 {
		return c
	}
	c.Terms = slices.Clone(c.Terms)
	i := slices.IndexFunc(c.Terms, func(t proto.Term) bool { return t.Name == name })
	if i < 0 {
		i, c.Terms = len(c.Terms), append(c.Terms, proto.Term{Name: name, Unit: "bytes"})
	}
	t := &c.Terms[i]
	t.Value += math.Ceil(bytes)
	t.Lo, t.Hi = t.Value, t.Value
	return c
}

// Area counts the sizes in a domain.
func Area(d proto.Domain) float64 {
	return max(0, float64(d.SeqLen[1]-d.SeqLen[0])+1) * max(0, float64(d.Batch[1]-d.Batch[0])+1)
}

func overlap(a, b proto.Domain) proto.Domain {
	return proto.Domain{SeqLen: proto.Range{max(a.SeqLen[0], b.SeqLen[0]), min(a.SeqLen[1], b.SeqLen[1])},
		Batch: proto.Range{max(a.Batch[0], b.Batch[0]), min(a.Batch[1], b.Batch[1])}}
}

func growth(c proto.Coefficients, length, batch int) float64 {
	return float64(c.Bytes(length, batch) - c.Bytes(0, 0))
}

func scaleGrowth(terms []proto.Term, factor float64) {
	for i, t := range terms {
		if Symbol(t.Name) != "" {
			t.Value *= factor
			terms[i].Value, terms[i].Lo, terms[i].Hi = t.Value, t.Value, t.Value
		}
	}
}

// shortfall returns the most by which c lies below another formula in a domain, without their CUDA contexts.
func shortfall(c, other proto.Coefficients, d proto.Domain) float64 {
	if most := float64(largestGap(c, other, d)) - (termValue(other, "context") - termValue(c, "context")); most > 0 {
		return most + 1 // both sums were rounded
	}
	return 0
}

// largestGap returns the most by which another formula exceeds c in a domain, which may be below zero.
// The difference is linear in the batch size and cubic in the length, so it peaks at an edge or where its slope is 0.
func largestGap(c, other proto.Coefficients, d proto.Domain) proto.Bytes {
	more := func(name string) float64 { return termValue(other, name) - termValue(c, name) }
	square, linear, constant := 3*more("BL3"), 2*more("BL2"), more("BL")
	q := -(linear + math.Copysign(math.Sqrt(linear*linear-4*square*constant), linear)) / 2
	lengths := []int{d.SeqLen[0], d.SeqLen[1]}
	for _, root := range []float64{q / square, constant / q} {
		if root > float64(d.SeqLen[0]) && root < float64(d.SeqLen[1]) {
			lengths = append(lengths, int(root), int(root)+1)
		}
	}
	most := proto.Bytes(math.MinInt64)
	for _, length := range lengths {
		for _, batch := range d.Batch {
			most = max(most, other.Bytes(length, batch)-c.Bytes(length, batch))
		}
	}
	return most
}

// leastChecked returns the counts of the formula that was tested less, going by its verdict first.
func leastChecked(a, b *proto.Checked) *proto.Checked {
	x, y := *cmp.Or(a, &proto.Checked{}), *cmp.Or(b, &proto.Checked{})
	if cmp.Or(trust(x)-trust(y), x.RunsInDomain-y.RunsInDomain, x.Runs-y.Runs, y.Misses-x.Misses) > 0 {
		x, y = y, x
	}
	x.Replays = min(x.Replays, y.Replays)
	return &x
}

// trust ranks the verdicts, from a draft's up to one that has passed.
func trust(c proto.Checked) int {
	switch {
	case isDraft(&c):
		return 0
	case !c.Passed():
		return 1
	}
	return 2
}

// Lack returns the most by which a cap or reserve formula lies below others of its target, where their domains overlap.
// At sizes that no other covers, it still lacks what their context has gained.
func Lack(c proto.Coefficients, others []proto.Coefficients) (most proto.Bytes) {
	uncovered, context := Area(c.Domain), 0.0
	for _, o := range others {
		if o.Target != c.Target {
			continue
		}
		context = max(context, termValue(o, "context"))
		if shared := overlap(c.Domain, o.Domain); Area(shared) > 0 {
			most, uncovered = max(most, largestGap(c, o, shared)), uncovered-Area(shared)
		}
	}
	if uncovered > 0 {
		most = max(most, proto.Bytes(context-termValue(c, "context")))
	}
	return most
}

// Lack returns the most by which one of the set's caps or reserves lies below that of another set.
func (s Set) Lack(other Set) (most proto.Bytes) {
	for _, c := range s {
		if c.IsLimit() {
			most = max(most, Lack(c, other))
		}
	}
	return most
}
