// Package epochstest makes the allocations of invented training scripts that go through a data set. It runs no
// PyTorch: its tensors only have the lifetimes and the growth of real ones.
//
// Start reading at Script, then Script.Events.
package epochstest

import "github.com/oomfleet/oomfleet/internal/memory/allocator"

const (
	layers = 3
	// A token takes tokenBytes as an input, and width in each layer.
	tokenBytes, width = 8, 2048
	// weightBytes is also the size of some activations at round lengths, as in real models.
	weightBytes = 4 << 20
	lossBytes   = 4
	// preparations is how many groups of tensors Script.Prepares makes.
	preparations = 6
)

// Step is the length and the batch size of one step.
type Step struct{ SeqLen, Batch int }

// Data returns the steps of one pass over a data set.
type Data func(seqLen, batch int) []Step

func split(items, each int, step func(n int) Step) (steps []Step) {
	for ; items > 0; items -= each {
		steps = append(steps, step(min(items, each)))
	}
	return steps
}

// Examples is a DataLoader over so many examples, in batches of a multiple of the batch size.
func Examples(count, times int) Data {
	return func(seqLen, batch int) []Step {
		return split(count, times*batch, func(n int) Step { return Step{seqLen, n} })
	}
}

// Steps is a loop that stops after so many steps, whatever their size.
func Steps(count int) Data {
	return func(seqLen, batch int) []Step { return Examples(count*batch, 1)(seqLen, batch) }
}

// FullBatches is a DataLoader with drop_last.
func FullBatches(count int) Data {
	return func(seqLen, batch int) []Step { return Examples(count/batch*batch, 1)(seqLen, batch) }
}

// Sequences cuts a stream of tokens into examples of the length.
func Sequences(tokens int) Data {
	return func(seqLen, batch int) []Step { return Examples(tokens/seqLen, 1)(seqLen, batch) }
}

// Stream lays tokens out in so many rows, or with 0 in one for each of the batch, and splits the columns.
func Stream(tokens, rows int) Data {
	return func(seqLen, batch int) []Step {
		if rows > 0 {
			batch = rows
		}
		return split(tokens/batch, seqLen, func(n int) Step { return Step{n, batch} })
	}
}

// Script trains for some epochs, and validates after each.
type Script struct {
	Epochs          int
	Train, Validate Data
	// Accumulate is how many steps add to the gradients before each update. 0 is 1.
	Accumulate int
	// KeepLosses keeps the loss of every step on the GPU.
	KeepLosses bool
	// MeasureEvery is how many steps lie between those that compute a large metric. They are counted over all epochs.
	MeasureEvery int
	// Scratch, if set, gives the bytes of a temporary tensor in each training step.
	Scratch func(tokens int) int
	// KeepGradients leaves out the update after an unfinished round, whose gradients stay during the validation.
	KeepGradients bool
	// MovingAverage keeps a copy of the weights, so that there are as many of those as the optimizer has tensors.
	MovingAverage bool
	// Momentum gives the optimizer as many tensors as there are gradients. Otherwise it has twice that, like Adam.
	Momentum bool
	// ForgetsBatch frees the input and the loss at the end of each step, as when the step is a function.
	ForgetsBatch bool
	// PooledLayers is how many layers a training step begins with that differ only in their size, as in a CNN.
	PooledLayers int
	// SkipsCopies says that a training step with a single example allocates fewer tensors, as transformers do.
	SkipsCopies bool
	// Prepares says that every step, of training and of validation, begins with the same masks and embeddings.
	Prepares bool
	// KeepPredictions keeps a tensor of every validation step, and joins them at the end.
	KeepPredictions bool
}

type run struct {
	events           []allocator.Event
	gradients, state []allocator.Event
	input, loss      allocator.Event
	prepares         bool
	// steps counts the training steps of all epochs.
	steps int
}

func (r *run) alloc(bytes int) allocator.Event {
	e := allocator.Event{Action: allocator.Alloc, Addr: uint64(len(r.events) + 1), Size: int64(bytes)}
	r.events = append(r.events, e)
	return e
}

func (r *run) free(tensors ...allocator.Event) {
	for _, e := range tensors {
		if e.Size > 0 {
			r.events = append(r.events,
				allocator.Event{Action: allocator.FreeRequested, Addr: e.Addr, Size: e.Size},
				allocator.Event{Action: allocator.FreeCompleted, Addr: e.Addr, Size: e.Size})
		}
	}
}

// Events returns the allocations and frees of a run. Their addresses only tell the blocks apart.
func (s Script) Events(seqLen, batch int) []allocator.Event {
	r := &run{prepares: s.Prepares}
	for range layers {
		r.alloc(weightBytes)
		if s.MovingAverage {
			r.alloc(weightBytes)
		}
	}
	for range s.Epochs {
		s.trainEpoch(r, s.Train(seqLen, batch))
		s.validateEpoch(r, s.Validate(seqLen, batch))
	}
	return r.events
}

func (s Script) trainEpoch(r *run, steps []Step) {
	for i, step := range steps {
		tokens := step.SeqLen * step.Batch
		var early []allocator.Event
		for layer := range s.PooledLayers {
			bytes := tokens * width >> layer
			early = append(early, r.alloc(3*bytes), r.alloc(5*bytes), r.alloc(bytes))
		}
		widths := []int{1, 3, 4, 1}
		if s.SkipsCopies && step.Batch == 1 {
			widths = []int{1, 4, 1}
		}
		r.train(tokens, widths, s.KeepLosses)
		r.free(early...)
		if s.Scratch != nil {
			r.free(r.alloc(s.Scratch(tokens)))
		}
		r.steps++
		if s.MeasureEvery > 0 && r.steps%s.MeasureEvery == 0 {
			r.free(r.alloc(40 * tokens * width))
		}
		if s.ForgetsBatch {
			r.forgetBatch()
		}
		endsEpoch := i+1 == len(steps) && !s.KeepGradients
		if (i+1)%max(1, s.Accumulate) == 0 || endsEpoch {
			r.update(s.Momentum)
		}
	}
}

func (s Script) validateEpoch(r *run, steps []Step) {
	var predictions []allocator.Event
	total := 0
	for _, step := range steps {
		tokens := step.SeqLen * step.Batch
		r.validate(tokens)
		if s.KeepPredictions {
			predictions = append(predictions, r.alloc(tokens*width))
			total += tokens
		}
		if s.ForgetsBatch {
			r.forgetBatch()
		}
	}
	if s.KeepPredictions {
		joined := r.alloc(total * width)
		r.free(predictions...)
		r.free(r.alloc(total * width))
		r.free(joined)
	}
}

func (r *run) forgetBatch() {
	r.free(r.input, r.loss)
	r.input = allocator.Event{}
	r.loss = allocator.Event{}
}

func (r *run) load(tokens int) {
	r.free(r.input)
	r.input = r.alloc(tokens * tokenBytes)
	for i := 1; r.prepares && i <= preparations; i++ {
		mask := r.alloc(i * tokens * tokenBytes)
		embedded := r.alloc(i * tokens * width / 16)
		scaled := r.alloc(i * tokens * width / 32)
		r.free(mask, embedded, scaled)
	}
}

// train takes a step in which each layer saves tensors of these multiples of the width.
func (r *run) train(tokens int, widths []int, keepLoss bool) {
	r.load(tokens)
	var saved [layers][]allocator.Event
	for i := range saved {
		for _, times := range widths {
			saved[i] = append(saved[i], r.alloc(times*tokens*width))
		}
	}
	loss := r.alloc(lossBytes)
	if !keepLoss {
		r.free(r.loss)
	}
	r.loss = loss
	accumulates := len(r.gradients) > 0
	for i := layers - 1; i >= 0; i-- {
		flowing := r.alloc(4 * tokens * width)
		gradient := r.alloc(weightBytes)
		r.free(r.alloc(min(tokens, 3000) * 2 * width)) // a reduction's buffer, which stops growing
		r.free(append(saved[i], flowing)...)
		if accumulates {
			r.free(gradient)
		} else {
			r.gradients = append(r.gradients, gradient)
		}
	}
}

func (r *run) update(momentum bool) {
	tensors := 2 * layers
	if momentum {
		tensors = layers
	}
	for len(r.state) < tensors {
		r.state = append(r.state, r.alloc(weightBytes))
	}
	r.free(r.gradients...)
	r.gradients = nil
}

func (r *run) validate(tokens int) {
	r.load(tokens)
	hidden := r.alloc(tokens * width)
	for range layers {
		attention := r.alloc(3 * tokens * width)
		wide := r.alloc(4 * tokens * width)
		r.free(attention)
		next := r.alloc(tokens * width)
		r.free(wide, hidden)
		hidden = next
	}
	r.free(hidden)
}
