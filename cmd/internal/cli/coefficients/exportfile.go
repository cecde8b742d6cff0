package coefficients

import (
	"encoding/json"
	"io"
	"slices"

	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
)

// exportFile is the kind of the files that export writes, in either format.
var exportFile = outfile.Kind{Name: "an export of coefficients", Is: func(contents *io.SectionReader) bool {
	return outfile.BeginsWith("origin,workload,params,gpu,")(contents) || isExportedJSON(contents)
}}

// isExportedJSON looks only at fields that every release has written.
func isExportedJSON(contents io.Reader) bool {
	type piece struct {
		Target string            `json:"target"`
		Terms  []json.RawMessage `json:"terms"`
	}
	var fields map[string]json.RawMessage
	var pieces []piece
	if json.NewDecoder(contents).Decode(&fields) != nil || json.Unmarshal(fields["coefficients"], &pieces) != nil {
		return false
	}
	isForeign := func(p piece) bool { return p.Target == "" || len(p.Terms) == 0 }
	return !slices.ContainsFunc(pieces, isForeign) && (len(pieces) > 0 || len(fields) == 1)
}
