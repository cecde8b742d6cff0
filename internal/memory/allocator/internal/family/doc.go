// Package family learns from a few recordings of a job what it allocates at other lengths and batch sizes. The result
// is a [Family], which gives a program of package caching for a size that nobody recorded. It predicts every single
// allocation rather than a peak, because fragmentation depends on their order. Start reading at [Family], then piece.
//
// # Method
//
// Each recording is reduced to its steps, which are its allocations and frees without addresses, and to their sizes.
// A family is made from them in one of six ways.
//
// Exact ([BuildFamily]). All recordings have the same steps, apart from loops that turn once for each chunk. Each
// size is interpolated in rational numbers by a polynomial in length and batch size. Leave-one-out cross-validation
// tests the result to the byte, wherever a recording can be spared.
//
// Estimated ([FitFamily]). Kernels are chosen by size, so their workspaces come and go. The tensors of each recording
// are matched with those of the largest by sequence alignment (match.go), and sizes that follow no polynomial are
// rounded up. One recording is held out as a test, if the others are enough.
//
// Variants ([Family.WithRecordings]). Each sequence of steps that was recorded becomes a variant, which reproduces its
// recordings and covers the sizes near them. Its tensors get exact formulas where most recordings agree on one
// (agreement.go), and a size gets the variants that the recordings around it allow (neighbours.go).
//
// Epochs (also Family.WithRecordings). A job that goes through a data set takes fewer training steps at a larger size,
// and its last one is smaller. Its recordings are cut into these steps (findStepStarts), rules are found for their
// number and for the size of the last (batching), and a run of another size is put together from recorded steps
// (epochs). Steps that do more at regular intervals are told apart by their numbers (period). What the job keeps of
// every step is adapted to their number (roleMatch). [Family.GuessesAt] says what the recordings leave open.
//
// Sides ([Family.WithJumps]). Where a job's memory jumps, package jumps divides the recordings by their peaks and by
// the tensors that are alive there (comparison). Each side gets variants or epochs of its own, and a size in the gap
// between two sides gets the scenarios of both. A padded length makes no sides, but becomes part of the formulas.
// WithJumps also tests the model on each recording that others surround ([Foresight]).
//
// Generated ([GenerateFamily]). The caller knows the job's loops and writes the steps itself.
//
// A job that can do without its workspaces is modelled without those that leap between sizes ([RemoveLeaps]).
//
// A [Series] cuts a family's programs into loading and the work on one input, to replay a process with many inputs.
//
// # Invariants
//
//   - A Family never changes once it is built, and always gives the same programs for the same size.
//   - An exact model reproduces every recording's steps and sizes. Any other fitted one is marked Domain.Estimated.
//   - [Family.At] refuses a size outside the [Domain]. Only [Family.Scenarios] and the methods built on it go further.
//   - Where sizes are uncertain there are several scenarios, and a safe answer covers them all.
//   - A stored family is not trusted: reading it checks its steps and bounds the work (familyjson.go).
package family
