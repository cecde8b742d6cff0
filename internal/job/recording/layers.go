package recording

import "slices"

// joinLayers joins the calls of a script's own loop over layers, as in `for layer in layers: x = layer(x)`.
// Without a backward pass their stacks look like those of steps, but each call has weights of its own.
func (h *history) joinLayers(calls []call) (joined []call) {
	weights, counted := map[int64]int{}, int32(0) // the large parameters in use, by size
	for len(calls) > 0 {
		c, n := calls[0], 1
		for n < len(calls) && calls[n].caller == c.caller {
			n++
		}
		for ; counted < c.allocations[0]; counted++ {
			born, change := counted, 1
			if !h.allocates(counted) {
				born, change = h.ops[counted].partner, -1
			}
			if s := h.ops[born].stack; s != nil && s.inModule && s.phase == inScript && h.size(born) > smallRequest {
				weights[h.size(born)] += change
			}
		}
		if h.areLayers(calls[:n], weights) {
			c.allocations, c.end = nil, calls[n-1].end
			for _, layer := range calls[:n] {
				c.allocations = append(c.allocations, layer.allocations...)
			}
			joined = append(joined, c)
		} else {
			joined = append(joined, calls[:n]...)
		}
		calls = calls[n:]
	}
	return joined
}

// areLayers reports whether calls from one place are the layers of one pass. In doubt they are steps, which gives the safer cap.
func (h *history) areLayers(calls []call, weights map[int64]int) bool {
	if len(calls) < 3 || calls[0].allocations[0] == 0 {
		return false
	}
	// If the script's last line before the loop also runs before later calls, it makes a batch.
	input := h.ops[calls[0].allocations[0]-1].stack
	if input != nil && input.phase == inScript && slices.ContainsFunc(h.ops[calls[0].end:calls[1].end], func(op operation) bool { return op.stack == input }) {
		return false
	}
	left := 0 // weights of which each call can have its own
	for _, count := range weights {
		if count%len(calls) == 0 {
			left += count
		}
	}
	for _, c := range calls {
		layers, stacks := h.countLayers(c.allocations)
		if left -= layers; layers == 0 || left < 0 || len(c.allocations) >= 2*stacks || h.phase(c.end) != inForward {
			return false
		}
	}
	return true
}
