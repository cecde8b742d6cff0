package registry

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
	"github.com/oomfleet/oomfleet/proto"
)

// A memory model goes with its runs, as when a job is measured again. The job mostly still jumps where it did, and
// new check runs could pass on both sides of such a jump. So the sizes that have shown it outlive the model. They say
// only where to run, and nothing of what a run needs.

// mostKnownEdges is how many such sizes are kept for a family.
const mostKnownEdges = 64

// knownEdges is an entry of View.KnownEdges in a snapshot.
type knownEdges struct {
	Family FamilyKey      `json:"family"`
	Sizes  []jumpmap.Size `json:"sizes"`
}

// KnownEdgesOf returns the sizes on both sides of the jumps that a cell's job has shown, the newest first.
func (v View) KnownEdgesOf(origin proto.Origin, c proto.Cell) (edges []jumpmap.Size) {
	for _, family := range FamiliesOf(origin, c) {
		edges = lists.AddNew(edges, v.KnownEdges[family]...)
	}
	return edges
}

// noteEdgesLocked adds the edges of a new memory model. It drops those that the model has recorded, and found smooth.
func (m *Machine) noteEdgesLocked(p *SetProgram) {
	if p.Jumps.IsZero() {
		return
	}
	recorded := p.Jumps.Recorded()
	isUntried := func(size jumpmap.Size) bool { return !slices.Contains(recorded, size) }
	edges := lists.AddNew(nil, p.Edges...)
	edges = lists.AddNew(edges, lists.Keep(m.v.KnownEdges[p.Family], isUntried)...)
	if len(edges) == 0 {
		delete(own(m, &m.v.KnownEdges), p.Family)
		return
	}
	own(m, &m.v.KnownEdges)[p.Family] = edges[:min(len(edges), mostKnownEdges)]
}

func (v View) writeKnownEdges(s *snapshotWriter) {
	for _, family := range slices.SortedFunc(maps.Keys(v.KnownEdges), FamilyKey.Compare) {
		s.line(snapshotLine{KnownEdges: &knownEdges{family, v.KnownEdges[family]}})
	}
}
