package workloads

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// run is one load and forward pass: the templates of its code path, and its dimensions.
type run struct {
	name          string
	loadName      string
	load, forward *template
	shape
	workspace workspace
}

func (m *Model) describeRun(seqLen, batch, chunk int) run {
	rows := seqLen // that are divided into chunks
	if m.Workload == ESMFold {
		rows *= batch
	}
	full := max(1, min(cmp.Or(chunk, rows), rows))
	s := shape{length: seqLen, batch: batch, atoms: countAtoms(m.residues, seqLen), rows: [2]int{full, (rows-1)%full + 1},
		turns: turns{passes: m.passes, blocks: m.blocks, chunks: (rows + full - 1) / full}}
	name, templates := m.forwardName(s, chunk), openArchive().templates
	return run{
		name:      name,
		loadName:  m.loadName(),
		load:      templates[m.loadName()](),
		forward:   templates[name](),
		shape:     s,
		workspace: m.workspace,
	}
}

// settledChunks is how many of ESMFold's chunks a replay needs. Four were enough in every
// comparison with whole programs.
const settledChunks = 6

// describeReplay is describeRun without the chunks that a replay can skip. Each of ESMFold's
// chunks frees what the one before it allocated, so after a few of them the same blocks
// take turns, and the driver is not asked again. ESMFold2 keeps the result of every chunk.
// TestSkippedChunksChangeNoOutcome compares the two kinds of program.
func (m *Model) describeReplay(seqLen, batch, chunk int) run {
	r := m.describeRun(seqLen, batch, chunk)
	if m.Workload == ESMFold && !m.everyChunk && r.chunks > settledChunks {
		r.chunks = settledChunks + (r.chunks-settledChunks)%2
	}
	return r
}

func (m *Model) namePrefix() string {
	if m.float32 {
		return m.Workload + "/32bit"
	}
	return m.Workload + "/16bit"
}

func (m *Model) loadName() string {
	if m.Params["convert"] == "gpu" {
		return m.namePrefix() + "-load-converted"
	}
	return m.namePrefix() + "-load"
}

// forwardName chooses the code path. PyTorch leaves out copies where a dimension is 1, so
// a batch of one and a last chunk of one row have templates of their own.
func (m *Model) forwardName(s shape, chunk int) string {
	name := m.namePrefix()
	switch {
	case s.batch == 1:
		name += "-single"
	case m.padded:
		name += "-padded"
	default:
		name += "-batch"
	}
	switch {
	case chunk == 0, m.Workload == ESMFold2 && s.chunks == 1:
		return name
	case m.Workload == ESMFold && s.chunks > 1 && s.rows[1] == 1:
		return name + "-chunks-one-left"
	}
	return name + "-chunks"
}

func (r *run) countOps() int { return r.load.countOps(r.turns) + r.forward.countOps(r.turns) }

// shorten leaves out later passes and blocks of a run that has more than maxOps operations.
// They ask for the same tensors as the earlier ones.
func (r *run) shorten() {
	for r.countOps() > maxOps {
		switch {
		case r.passes > 4:
			r.passes--
		case r.blocks > 3:
			r.blocks /= 2
		case r.passes > 2:
			r.passes--
		default:
			return
		}
	}
}

func (r run) outline() allocator.Outline {
	sizes := 2 * (len(r.load.Sizes) + len(r.forward.Sizes))
	key := fmt.Sprint(r.loadName, r.name, r.turns, r.workspace)
	o := allocator.Outline{Key: key, Ops: r.countOps(), Segments: r.load.Segments,
		Sizes: make([]int64, 0, sizes), Varies: make([]bool, 0, sizes), Cache: openArchive().passes}
	r.load.appendSizes(&o, &r.shape)
	loadSizes := len(o.Sizes)
	r.forward.appendSizes(&o, &r.shape)
	for i := loadSizes; i < len(o.Sizes); i++ {
		if !o.Varies[i] {
			o.Sizes[i] = r.workspace.resize(o.Sizes[i])
		}
	}
	o.Write = func(w allocator.OpWriter) {
		r.load.write(w, r.turns, 0)
		r.forward.write(w, r.turns, int32(loadSizes))
	}
	return o
}
