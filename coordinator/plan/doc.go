// Package plan decides what the fleet does next, from the registry's view alone. It reads
// no clock and does no I/O.
//
// The leader keeps a Planner, which caches its decisions and looks again only at the cells
// that have changed. The cache never changes an answer, so a new leader starts with an empty
// Planner and goes on where the old one was. The function Next does that for a single view,
// and only tests use it.
//
// The boundary has to be exact to the step, and GPU time is what costs. A bisection
// takes 8 or 9 probes a cell and can land on the wrong edge, since a run may pass,
// fail and pass again as its quota grows. PyTorch's allocator is deterministic, so
// one recording without a quota, replayed under every quota, has all edges at once;
// and sizes are polynomials in length and batch, so a few recordings determine
// lengths that were never run.
//
// Cells that differ in length, batch, allocator settings and quota alone are a
// family. It records a few of them, which span the sweep, and predicts the rest: a cell
// whose length and batch were recorded from that recording, any other from the
// program that the recordings came to. Each cell then goes through these
// states, read off its record anew every time:
//
//	wait for the family --> replay --> certify --agrees--> certified
//	                          |          |
//	                     refused or disagrees
//	                          v
//	own recording ---------> replay --> certify --agrees--> certified
//	    |                     |          |
//	    |                     |          +--disagrees--+
//	    |                     +--refused--+            |
//	    |                                 v            v
//	    +--strategy bisect-------> search: halve the bracket ----> bisected, adaptive
//
// and to failed from everywhere, with a reason. A cell that cannot be predicted from
// others (strategy bisect, a device or process quota, settings that replay does not
// model) begins at its own recording.
//
// # Who records
//
// A program belongs to one version of CUDA and torch; see torches.go. A user's job has one
// program for all batch sizes, and up to 32 lengths and batches are all recorded. For
// ESMFold, batch 1 and larger batches are two families.
//
// Most cells name their driver but not their torch, which is known only once they have run. So their recordings are
// filed twice, and a cell can still be recorded under one version and tested under another.
//
// Of each length and batch one cell: one that must record in any case, else the one
// with default settings. The first recording made stands for its point from then on,
// so that what a program was made from does not change under it. For ESMFold and for large matrices,
// four lengths are recorded, the shortest and the longest among them, and the largest batch at a
// short length. A size that does not fit the card is replaced by a much smaller one. If the
// recordings give no program, or one that leaves sizes out, the size farthest from them is
// recorded next, up to twelve. Then every point that is left records, once
// for all settings. The cheapest recordings may be left out, as a loop that turns once
// does not show its body; a long one never is. Where no cell waits, the recordings of four lengths
// become a program all the same, which answers questions for lengths that no matrix has.
//
// An estimate is replaced only by one that has what its trust rests on; see inputs.go.
//
// A recording that a program did not foresee makes it stale, before its own prediction
// is committed: cells that are not settled stop using it, and record. Only quotas of
// kind allocator are borrowed for, because the bytes of the other kinds are metered in a
// run and stand in no program.
//
// # Check runs
//
// When a sweep's cells in a group have finished and the memory model is built from their recordings, the
// group is fitted, whatever other sweeps are doing (neighbours.go, modelwait.go). The fit is committed together
// with check runs: records at sizes outside the matrix, which may be waiting cells of another sweep.
// Each is recorded once and replayed or, if that is
// not possible, run under the fleet's cap; if it fails there, it is bisected like any cell. Their recordings go into
// the model, and the group is fitted again, until a fit asks for no more. Package checkruns chooses the sizes.
// If the model has jumps, each round narrows them down by one run, so a search takes as many fits as runs.
//
// A fit does wait for cells that are measured again, because no memory model explains a changed job's old and new
// recordings together.
//
// Check runs are disposable. Those that tested results which are out of date, or were taken back, are deleted, and the
// next fit orders new ones.
//
// # Spot checks
//
// The cells of a spot check (registry.Recheck) are recorded in the order of their rank, and replayed if they have a
// limit. They never settle: package jobchange reads their runs. The cells of a changed job each record too, whether a
// spot check began them or not.
//
// A spot check is an ordinary sweep that only records, so it survives a change of leader and uses every agent.
//
// # Probes that teach
//
// The fail edge goes first, alone: a refused run is the cheapest, and a cell that adapts
// shows itself there. A task says what is expected of it (Task.Expect), and of a refusal
// what the run has allocated at most by then (Task.ExpectPeak), since a refusal with
// another peak is one of another program. A run that does otherwise leaves its trace, which is replayed before
// anything else is asked for (Lesson); what it did otherwise goes into the prediction,
// and that is certified anew. After three contradictions the search gallops from the
// nearest real edge and halves. One workspace that a run did without speaks for all of them
// (allocator.Program.Adaptive). A refused run that cannot be laid over the recording is
// followed by one with room to pass, whose trace takes the recording's place.
//
// A cell whose workload passes after a refusal is adaptive, and its bands are unknown.
// Where two runs of a cell free in another order, its boundary is one of a range: it takes two passes at
// it and a fail at most 64 MiB below, and the reason says so. A cell whose tensors differ from run to run is recorded
// again before it settles; see recordagain.go.
//
// # What is given up
//
// Under a quota, a workload that empties its cache cannot be told from the allocator's own
// flushes, so programs and fits never read a probe's trace.
//
// A program of four recordings is untested until probes certify it. Coefficients end at
// the longest length that was swept. A refusal always pays for the allocator's
// history (0 to 10 % of a run), mostly for nothing. A workload that varies from run to
// run is taken for a steady one if its recording and two probes agree by chance. Look at this
// again when borrowed predictions miss so often that recording every cell would be
// cheaper: oomfleet_tasks_issued_total of kind record, against the cells of a sweep.
//
// Start reading at Planner.Plan, then family (who records), decide (one cell), ledger (what
// its runs say) and search (where to probe).
package plan
