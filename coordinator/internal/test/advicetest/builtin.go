package advicetest

import (
	"encoding/json"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/builtin"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// OpenBuiltIn is builtin.Open for a test with memory models of its own. programs is the text of a family that holds
// for the same card, which the view names by its digest.
func OpenBuiltIn(programs []byte) (registry.View, error) {
	view, err := builtin.Open()
	if err != nil {
		return view, err
	}
	var family allocator.Family
	if err := json.Unmarshal(programs, &family); err != nil {
		return view, fmt.Errorf("read the built-in memory models: %w", err)
	}
	for _, r := range view.Records.All() {
		if key := registry.FamilyOf(r.Key.Origin, r.Cell); r.Cell.Batch == 1 && view.Programs[key] == nil {
			view.Programs[key] = programOf(key, trace.DigestOf(programs), family.Domains(), r.Cell.ChunkSize)
		}
	}
	return view, nil
}

// programOf is the program of a family, where the carried ones have a piece of its
// chunk size.
func programOf(key registry.FamilyKey, digest proto.Digest, domains []allocator.Domain, chunk int) *registry.Program {
	p := &registry.Program{Family: key, Digest: digest, Revision: 1}
	for _, d := range domains {
		if d.Chunk == chunk {
			p.Domains = append(p.Domains, registry.ProgramDomain{SeqLen: proto.Range{d.SeqLenFrom, d.SeqLenTo}, Batch: proto.Range{d.BatchFrom, d.BatchTo}, Partial: d.Partial})
			p.Tested = string(d.Tested)
		}
	}
	return p
}
