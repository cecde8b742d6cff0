package runtable

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// A formula is for one process on one card, but tables often give the sum over a run's GPUs.

// countColumn matches the plain names of columns like "GPU count", "n_gpus" and "world_size".
var countColumn = lazyregexp.New(`^(?:(?:n|nb|no|num|number)(?:of)?(?:gpu|card|device)s?|(?:gpu|card|device)(?:s|s?count|num|sused)|worldsize|(?:tp|tensorparallel)(?:size)?)$`)

// findCountColumn returns the place of the column with each run's number of GPUs, or -1.
func (h header) findCountColumn() int {
	return slices.IndexFunc(h.names, func(name string) bool {
		return countColumn().MatchString(plain(name)) && h.named.meaning(name).field == nothing
	})
}

// isSeveral reads a count like "2", "2.0" or "2xA100".
func isSeveral(count string) bool {
	n, _ := strconv.Atoi(strings.TrimSuffix(count, strings.TrimLeft(count, "0123456789"))) // other text is no count
	return n > 1
}

// dropRunsOnSeveralGPUs leaves such runs out of a group that has others, and else warns of them.
// It also warns of a peak that one card cannot hold.
func dropRunsOnSeveralGPUs(rows []Row, gpu string) []string {
	has := func(several bool) bool {
		return slices.ContainsFunc(rows, func(r Row) bool { return r.LeftOut == "" && r.onSeveralGPUs == several })
	}
	if has(true) && !has(false) {
		return []string{"warning: these runs used several GPUs: if their peaks are sums, the formula is not what one card needs"}
	}
	var notes []string
	size := cardSize(rows, gpu)
	for i, r := range rows {
		switch peak := max(r.Point.Allocated, r.Point.Reserved, r.Point.Process); {
		case r.LeftOut != "":
		case r.onSeveralGPUs:
			rows[i].LeftOut = OnSeveralGPUs
		case notes == nil && size > 0 && float64(peak) > float64(size)/nearlyFull:
			notes = append(notes, fmt.Sprintf("warning: the peak in line %d (%.1f GiB) is more than one card of %.1f GiB holds: "+
				"check the card's name, and leave out sums over several GPUs", r.Line, inGiB(peak), inGiB(size)))
		}
	}
	return notes
}
