package fit

import (
	"cmp"
	"fmt"
	"slices"
)

// recipe is how one target is put together: what is read from each point, which
// terms may explain it, and on top of which smaller target.
type recipe struct {
	target Target
	on     Target // "" = fitted directly
	read   reading
	names  []string
	fixed  []Term
	least  int // different combinations of length and batch that are needed
	loaded bool
	noise  []Wobble // of the fixed terms
	notes  []string
}

// recipe says how a target is fitted, given the models of the smaller targets:
// on top of one of them if both peaks were measured together often enough.
func (g *group) recipe(t Target, below []Model) recipe {
	r := slack()
	if t == Process {
		r = g.outside()
	}
	if r.target == t && slices.ContainsFunc(below, func(m Model) bool { return m.Target == r.on }) && len(gather(g.points, r.read)) >= r.least {
		return r
	}
	return g.direct(t)
}

// difference reads how much larger peak b is than peak a.
func difference(a, b Target) reading {
	return func(p Point) (int64, int64, bool) {
		x, y := p.peak(a), p.peak(b)
		return y - x, y, x > 0 && y > 0
	}
}

// direct reads a whole peak; its constant gets the given name.
func direct(t Target, constant string) recipe {
	return recipe{
		target: t,
		read:   func(p Point) (int64, int64, bool) { v := p.peak(t); return v, v, v > 0 },
		names:  []string{constant, "BL", "BL2", "BL3"},
		least:  3,
	}
}

// direct fits a peak with no smaller one under it, less the measured weights.
func (g *group) direct(t Target) recipe {
	r := g.whole(t)
	if !g.chunked() {
		return r
	}
	if !g.tellsChunks() {
		r.notes = append(r.notes, fmt.Sprintf("too few runs with chunks of %d to estimate the chunks' memory separately, so the terms for length (BL) and length squared (BL2) include it; measure two lengths at each of two batch sizes", g.points[0].Chunk))
		return r
	}
	r.names = append(r.names, "CL", "CL2")
	return r
}

// chunked reports whether the program works in chunks. A chunk's rows are as many
// for every batch: what was B*L^2 and B*L^3 without chunks is then chunk*L and
// chunk*L^2, up to the chunk's last row.
func (g *group) chunked() bool { return len(g.points) > 0 && g.points[0].Chunk > 0 }

// tellsChunks reports whether the points can tell what a chunk's rows hold from
// the rest: two batches, of two lengths each.
func (g *group) tellsChunks() bool {
	rich := map[int]bool{} // batches of several lengths
	for i := 1; i < len(g.points); i++ {
		if a, b := g.points[i-1], g.points[i]; a.Batch == b.Batch && a.SeqLen != b.SeqLen {
			rich[a.Batch] = true
		}
	}
	return len(rich) > 1
}

// whole is direct without regard to chunks.
func (g *group) whole(t Target) recipe {
	if g.weights == 0 {
		r := direct(t, "weights")
		if t != Allocated {
			r.notes = []string{string(t) + " memory was fitted alone, so the term for weights also includes cached memory, the CUDA context and all other fixed memory"}
		}
		return r
	}
	r := direct(t, map[Target]string{Allocated: "workspaces", Reserved: "slack", Process: "context"}[t])
	read, weights := r.read, g.weights
	r.read = func(p Point) (int64, int64, bool) {
		v, scale, ok := read(p)
		return v - weights, scale, ok
	}
	r.fixed = []Term{metered("weights", []int64{weights})}
	r.least = 2
	if t != Allocated {
		r.notes = []string{string(t) + " memory was fitted alone, so the constant term (" + r.names[0] + ") includes all fixed memory beyond the weights; add allocated peaks for better predictions of long inputs"}
	}
	return r
}

// slack is what the allocator holds beyond what it handed out. It may grow with
// what is handed out, but gets no cubic term.
func slack() recipe {
	return recipe{
		target: Reserved, on: Allocated, least: 2, loaded: true,
		read:  difference(Allocated, Reserved),
		names: []string{"slack", "BL", "BL2"},
		notes: []string{"in the formula for reserved memory, the terms for length (BL) and length squared (BL2) include the allocator's unused cache"},
	}
}

// outside is what the process holds beyond the allocator: the context, measured
// before the first tensor, and the modules that load as kernels are first used.
func (g *group) outside() recipe {
	r := recipe{
		target: Process, on: Reserved, least: 2,
		read:  difference(Reserved, Process),
		names: []string{"modules"},
	}
	if len(g.context) == 0 {
		r.names = []string{"context"}
		r.notes = []string{"the CUDA context was not measured separately, so the context term includes loaded kernels (modules)"}
		return r
	}
	// Each point's own context is subtracted; the fixed term is their middle.
	middle := g.context[len(g.context)/2]
	r.fixed, r.noise = []Term{metered("context", g.context)}, meteredNoise(g.context)
	r.read = func(p Point) (int64, int64, bool) {
		y, scale, ok := difference(Reserved, Process)(p)
		return y - cmp.Or(p.Context, middle), scale, ok
	}
	return r
}

// metered is a term that is known from a meter: sorted values, the middle one
// taken, the ends as its interval.
func metered(name string, sorted []int64) Term {
	return finish(Term{
		Name:  name,
		Value: float64(sorted[len(sorted)/2]),
		Lo:    float64(slices.Min(sorted)),
		Hi:    float64(slices.Max(sorted)),
	}, 1)
}

// zero is the observation at length 0 that a recipe has besides its points, or
// one of scale 0 for none: after loading, the allocator holds the weights, no
// activations, and already some slack.
func (r recipe) zero(g *group) observation {
	if !r.loaded || g.weights == 0 {
		return observation{}
	}
	loaded := known(g.points, func(p Point) int64 { return p.LoadedReserved })
	if len(loaded) == 0 || loaded[len(loaded)/2] < g.weights {
		return observation{}
	}
	middle := loaded[len(loaded)/2]
	return observation{y: float64(middle - g.weights), scale: float64(middle)}
}
