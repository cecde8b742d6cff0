package toyfleet

import (
	"math/rand/v2"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Network is a convolutional one, whose pictures have the length as their side.
type Network int

// The networks: a forward pass with a skip connection, training steps, and a forward pass of residual blocks.
const (
	UNet Network = iota + 1
	Classifier
	ResNet
)

func (n Network) String() string { return [...]string{"none", "U-Net", "classifier", "ResNet"}[n] }

// Convolutions take the place of the toy job's layers. Their workspaces leap from one shape to the next, as on a
// virtual GPU with OOMFLEET_VIRTUAL_LEAPS, and a run goes on without one that is refused.
type Convolutions struct {
	Network Network
	Seed    uint64
	// NeedsWorkspaces makes a run fail where one is refused, as an FFT does.
	NeedsWorkspaces bool
}

// tape collects the events of a run.
type tape struct {
	events      []allocator.Event
	nextAddress uint64
}

func (t *tape) allocate(size int) allocator.Event {
	t.nextAddress++
	event := allocator.Event{Action: allocator.Alloc, Addr: t.nextAddress, Size: int64(size)}
	t.events = append(t.events, event)
	return event
}

func (t *tape) free(blocks ...allocator.Event) {
	for _, event := range blocks {
		for _, event.Action = range []allocator.Action{allocator.FreeRequested, allocator.FreeCompleted} {
			t.events = append(t.events, event)
		}
	}
}

// convolutionRun is one run of a network.
type convolutionRun struct {
	*tape
	Convolutions
	batch int
}

func (c Convolutions) run(t *tape, cell proto.Cell) {
	r := convolutionRun{t, c, cell.Batch}
	step := map[Network]func(side int){UNet: r.segment, Classifier: r.train, ResNet: r.classify}[c.Network]
	for range 2 {
		step(cell.SeqLen)
	}
}

func (r convolutionRun) allocateMap(channels, side int) allocator.Event {
	const floatBytes = 4
	return r.allocate(r.batch * channels * side * side * floatBytes)
}

// useWorkspace takes one of an odd size, by which IsWorkspace knows it.
func (r convolutionRun) useWorkspace(input, output allocator.Event) {
	operands := input.Size + output.Size
	share := 1.0
	switch draw := rand.New(rand.NewPCG(r.Seed, uint64(operands))).IntN(16); {
	case draw == 0:
		share = 4
	case draw < 5:
		share = 0.05
	}
	r.free(r.allocate(int(share*float64(operands)) | 1))
}

// IsWorkspace reports whether a block of some size is a convolution's workspace.
func IsWorkspace(size int64) bool { return size%2 == 1 }

// convolve returns the result of a convolution and an activation, and keeps the input.
func (r convolutionRun) convolve(input allocator.Event, channels, side int) allocator.Event {
	output := r.allocateMap(channels, side)
	r.useWorkspace(input, output)
	activated := r.allocateMap(channels, side)
	r.free(output)
	return activated
}

// runBlock makes two convolutions, and frees the input.
func (r convolutionRun) runBlock(input allocator.Event, channels, side int) allocator.Event {
	hidden := r.convolve(input, channels, side)
	output := r.convolve(hidden, channels, side)
	r.free(hidden, input)
	return output
}

func (r convolutionRun) segment(side int) {
	skip := r.runBlock(r.allocateMap(3, side), 64, side)
	deep := r.runBlock(r.allocateMap(64, side/2), 128, side/2)
	enlarged := r.allocateMap(128, side)
	joined := r.allocateMap(192, side)
	r.free(enlarged)
	r.free(r.runBlock(joined, 64, side), deep, skip)
}

func (r convolutionRun) classify(side int) {
	x := r.allocateMap(3, side)
	for channels := 64; channels <= 512; channels *= 2 {
		side = (side + 1) / 2
		shortcut := r.convolve(x, 2*channels, side)
		inner := r.runBlock(x, channels, side)
		x = r.convolve(inner, 2*channels, side)
		r.free(inner, shortcut)
	}
	r.free(x)
}

func (r convolutionRun) train(side int) {
	type layer struct{ input, activated, indices allocator.Event }
	var layers []layer
	x := r.allocateMap(3, side)
	for channels := 32; channels <= 256; channels *= 2 {
		saved := layer{input: x, activated: r.convolve(x, channels, side)}
		side /= 2
		x = r.allocateMap(channels, side)
		saved.indices = r.allocateMap(2*channels, side)
		layers = append(layers, saved)
	}
	gradient := r.allocate(int(x.Size))
	r.free(x)
	for i := len(layers) - 1; i >= 0; i-- {
		saved := layers[i]
		unpooled := r.allocate(int(saved.activated.Size))
		r.free(gradient, saved.indices)
		ofOutput := r.allocate(int(saved.activated.Size))
		r.free(unpooled, saved.activated)
		gradient = r.allocate(int(saved.input.Size))
		r.useWorkspace(saved.input, ofOutput)
		r.free(ofOutput, saved.input)
	}
	r.free(gradient)
}

// Compile returns the program of one run. The cell must name its torch.
func (m Model) Compile(cell proto.Cell, noise proto.Bytes) (*allocator.Program, error) {
	program, err := allocator.Compile(m.Allocations(cell, noise))
	if err != nil || m.Convolutions.Network == 0 || m.Convolutions.NeedsWorkspaces {
		return program, err
	}
	return program.WithOptionalWorkspaces(IsWorkspace), nil
}
