package runtable

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/tools/table"
	"github.com/oomfleet/oomfleet/proto"
)

// Imported runs change the quotas of the workload whose name they get, so runs that
// name no workload become ESMFold's only if the file shows that they are.

const (
	esmFold = "esmfold"
	// esmFoldFields are those of the JSON lines that our recordings of ESMFold are published in.
	esmFoldFields = "workload gpu driver cuda torch model seq_len batch chunk_size stem trunk recycles env cap_kind cap_bytes outcome " +
		"peak_allocated_bytes peak_reserved_bytes process_peak_bytes context_bytes weights_bytes loaded_allocated_bytes " +
		"loaded_reserved_bytes num_alloc_retries phase seconds message"
	// esmFoldWeights is less than ESMFold's 3.5 billion weights take in 16 bits.
	esmFoldWeights = 6 * int64(proto.GiB)
)

// esmFoldName matches "ESMFold" and its checkpoints, like "facebook/esmfold_v1", but not "ESMFold2".
var esmFoldName = lazyregexp.New(`(?i)(?:^|/)esm[-_ ]?fold(?:$|[-_ ]?v[01]|[-_ ][^2v])`)

// hasESMFoldForm reports whether a JSON file has only the fields of our recordings, and peaks that ESMFold can have.
func hasESMFoldForm(g *table.Grid, h header) bool {
	if !g.JSON || slices.ContainsFunc(h.names, func(name string) bool { return !says(name, esmFoldFields) }) {
		return false
	}
	for _, c := range h.columns {
		isTooSmall := func(text string) bool {
			bytes, ok := c.sensible(text, '.', "")
			return ok && bytes > 0 && bytes < esmFoldWeights
		}
		if c.field.peak() && h.anyCell(g, c, isTooSmall) {
			return false
		}
	}
	return true
}

// defaultWorkload names the workload of a run that has none of its own.
func (r *rowReader) defaultWorkload(params map[string]string) string {
	if r.options.Workload != "" {
		return r.options.Workload
	}
	if !r.isJSON {
		return r.options.File
	}
	namesModel := false
	for name, value := range params {
		if name = plain(name); strings.HasPrefix(name, "model") || name == "engine" {
			if esmFoldName().MatchString(value) {
				return esmFold
			}
			namesModel = true
		}
	}
	if r.hasESMFoldForm && !namesModel {
		r.take("the runs as ESMFold's (give --workload if they are not)")
		return esmFold
	}
	r.take("the file's name as the workload (--workload gives another)")
	return r.options.File
}
