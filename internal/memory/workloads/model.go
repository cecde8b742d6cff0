package workloads

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	trunkBlocks = 48 // in both workloads
	// maxOps bounds a program, at some 30 bytes an operation. A longer run is shortened.
	maxOps = 2 << 20
	// MaxTensor is the largest tensor of a run that Family describes; no GPU holds it.
	MaxTensor = 512 * proto.GiB
)

// Model is a built-in workload with its parameters. It is safe for concurrent use.
type Model struct {
	Workload string
	// Params are complete, and must not be changed.
	Params map[string]string

	process *process
	float32 bool
	options
}

// options are what the variants of a model differ in.
type options struct {
	passes, blocks int
	residues       string
	padded         bool
	workspace      workspace
	everyChunk     bool
}

// Open returns the model of a workload. Parameters that are left out get their defaults.
// The error names the parameter that is not covered.
func Open(workload string, params map[string]string) (*Model, error) {
	params, err := completeParams(workload, params)
	if err != nil {
		return nil, err
	}
	recycles, _ := strconv.Atoi(params["recycles"])
	return &Model{Workload: workload, Params: params, process: openArchive().processes[workload],
		float32: params["stem"] == "float32" || params["dtype"] == "float32",
		options: options{passes: recycles + 1, blocks: trunkBlocks, residues: params["residues"]}}, nil
}

// Digest is the same for models that allocate the same.
func (m *Model) Digest() proto.Digest {
	return proto.Digest(fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, openArchive().digest, m.loadName(), m.options))))
}

// Outside is the most GPU memory that the process was seen to hold outside PyTorch's allocator.
func (m *Model) Outside() proto.Bytes { return m.process.Outside + m.workspace.extraOutside() }

// Family returns the programs of all runs whose tensors are no larger than MaxTensor.
// They leave out chunks that change nothing in the allocator; see WithEveryChunk.
func (m *Model) Family() *allocator.Family {
	return allocator.GenerateFamily(func(seqLen, batch, chunk int) (allocator.Outline, error) {
		if seqLen < 1 || batch < 1 || chunk < 0 {
			return allocator.Outline{}, fmt.Errorf("%w: length %d, batch %d, chunk size %d", allocator.ErrOutOfDomain, seqLen, batch, chunk)
		}
		r := m.describeReplay(seqLen, batch, chunk)
		r.shorten()
		o := r.outline()
		switch {
		case slices.Max(o.Sizes) > int64(MaxTensor):
			return o, fmt.Errorf("%w: length %d at batch %d needs more memory than any GPU has", allocator.ErrOutOfDomain, seqLen, batch)
		case o.Ops > maxOps:
			return o, fmt.Errorf("%w: length %d at batch %d has too many chunks of %d to replay", allocator.ErrOutOfDomain, seqLen, batch, chunk)
		}
		return o, nil
	})
}

// Doubt says why a run's program may differ from the real run; empty if it should not.
func (m *Model) Doubt(seqLen, batch, chunk int) string {
	r := m.describeReplay(seqLen, batch, chunk)
	whole := r.turns
	switch r.shorten(); {
	case seqLen > m.process.Longest:
		return fmt.Sprintf("the memory model was checked against real runs only up to length %d", m.process.Longest)
	case chunk == 1:
		return "chunks of one row were not recorded"
	case r.turns != whole:
		return "the run is so long that only its first repetitions were replayed"
	}
	return ""
}

// PeakAllocated is a lower bound of a run's boundary that takes no replay: the most that
// its tensors hold at once in the first turns of its loops.
func (m *Model) PeakAllocated(seqLen, batch, chunk int) proto.Bytes {
	r := m.describeRun(seqLen, batch, chunk)
	r.turns = turns{passes: min(r.passes, 2), blocks: min(r.blocks, 2), chunks: min(r.chunks, 3)}
	o := r.outline()
	counter := byteCounter{sizes: o.Sizes}
	o.Write(&counter)
	return proto.Bytes(counter.peak)
}

// Weights is what the loaded model's parameters and buffers hold.
func (m *Model) Weights() proto.Bytes {
	r := m.describeRun(1, 1, 0)
	counter := byteCounter{sizes: r.outline().Sizes}
	r.load.write(&counter, r.turns, 0)
	return proto.Bytes(counter.live)
}

// LoadOps is how many of a run's allocations and frees belong to loading the weights.
func (m *Model) LoadOps() int { return openArchive().templates[m.loadName()]().countOps(turns{}) }

type byteCounter struct {
	sizes      []int64
	live, peak int64
}

func (c *byteCounter) Alloc(size int32) int32 {
	c.live += c.sizes[size]
	c.peak = max(c.peak, c.live)
	return size
}

func (c *byteCounter) Free(size int32) { c.live -= c.sizes[size] }
