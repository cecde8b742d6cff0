package facts

import (
	"maps"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// mostKeptSpans is far more than the pairs of a running sweep and settings that questions ask about at one time.
const mostKeptSpans = 1024

// spanKey names the cells that a sweep has for one table and its settings. Their number changes with a retraction.
type spanKey struct {
	sweep   proto.MatrixID
	index   uint64
	cells   int
	table   variantKey
	setting settingsKey
}

// countOpen adds an unfinished cell to the counts of its sweeps, or removes it. by is 1 or -1.
func (e *entry) countOpen(r *registry.Record, by int) {
	if r == nil || r.Settled != nil || r.Recheck != nil {
		return
	}
	for _, id := range r.Sweeps {
		count(e.openSweeps, id, by)
	}
}

// FindTestingSweep returns the name of an unfinished sweep that is going to test a size with the job's settings, or "".
// It is for advice only: whoever asks about that size need do nothing but wait.
func (k *Knowledge) FindTestingSweep(size Size) string {
	for _, id := range k.openSweeps {
		sweep := k.reader.View.Sweeps[id]
		if sweep == nil || sweep.Cancelled || sweep.Search.Checks == 0 {
			continue
		}
		if k.findSpan(sweep).Covers(size.Domain()) {
			return sweep.Name
		}
	}
	return ""
}

// findSpan returns the range of the sizes that a sweep has for the job's settings. It is empty if there are none.
func (k *Knowledge) findSpan(sweep *registry.Sweep) formulaset.Sizes {
	_, table := keysOf(k.Origin, k.Group)
	key := spanKey{sweep.ID, sweep.Index, len(sweep.Cells), table, settingsKey{k.env, k.Kind}}
	if span, isKnown := k.reader.Index.spans.Get(key); isKnown {
		return span
	}

	var span formulaset.Sizes
	for _, id := range sweep.Cells {
		cell := k.reader.View.RecordOf(sweep, id).Cell
		if k.isOwnCell(cell) {
			size := Size{SeqLen: cell.SeqLen, Batch: cell.Batch}
			span = formulaset.Sizes{append(span, size.Domain()).Span()}
		}
	}

	k.reader.Index.spans.Put(key, span, 1, cache.Limit{Values: mostKeptSpans, Weight: mostKeptSpans})
	return span
}

// isOwnCell reports whether a cell belongs to the table, and has the job's variables and kind of quota.
func (k *Knowledge) isOwnCell(cell proto.Cell) bool {
	isOnStack := cell.GPU == k.Group.GPU && cell.Driver == k.Group.Driver
	hasSettings := cell.ChunkSize == k.Group.ChunkSize && cell.QuotaKind == k.Kind && maps.Equal(cell.Env, k.Env)
	return isOnStack && hasSettings && cell.Workload.Equal(k.Group.Workload)
}
