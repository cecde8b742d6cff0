// Package family learns from a few recordings of a job what it allocates at other lengths and batch sizes. The result
// is a [Family], which gives a program of package caching for a size that nobody recorded. It predicts every single
// allocation rather than a peak, because fragmentation depends on their order. Start reading at [Family], then piece.
//
// # A worked example
//
// A tiny job loads its weights, computes activations and attention scores, and frees the last two. It is recorded at
// four lengths L, all at batch 1. Without their addresses, the recordings have the same five steps, and differ only in
// these sizes in bytes:
//
//	step                        L=128      L=256      L=384       L=512    formula
//	allocate the weights    8,000,000  8,000,000  8,000,000   8,000,000    8,000,000
//	allocate activations      524,288  1,048,576  1,572,864   2,097,152    4096 L
//	allocate the scores     1,048,576  4,194,304  9,437,184  16,777,216    64 L²
//	free the scores
//	free the activations
//
// [BuildFamily] reads each row by itself, and finds the polynomial with the fewest terms that goes through it. The
// steps with their formulas are one piece. As a test, each recording is then left out in turn, and the other three
// must predict it to the byte. The piece's [Domain] reaches from three quarters of the shortest length to four times
// the longest, so from 96 to 2048.
//
// Nobody has recorded length 300. [Family.At] gives it the same steps, with 8,000,000, 1,228,800 and 5,760,000 bytes.
// That is where this package ends: package caching replays the program, and finds out under which caps it passes.
//
// Real jobs are seldom so regular. Suppose that a kernel takes a workspace only at length 512. That recording then has
// two more steps, so BuildFamily fails with [ErrSequencesDiffer]. The other ways below are for such jobs. They are
// stages and not alternatives: package memorymodel calls [FitFamilyWithTies], then [Family.WithRecordings], and then
// [Family.WithJumps].
//
// example_test.go runs this example.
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
// No recording says what cuDNN takes at another size, and to cover the largest leap everywhere would multiply the cap.
// The price is that a size that has not run may get a slower plan.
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
