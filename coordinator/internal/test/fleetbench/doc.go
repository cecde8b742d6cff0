// Package fleetbench measures what a settled cell costs a coordinator and its queue:
// make bench-fleet. Both are real processes of any build of fleetctl, with raft on
// disk and a folder as trace store. The agents are goroutines that report at once,
// so it says nothing of real GPUs or agents.
//
// The loads "demo", "default", "article" and "training" give the whole cost of an ordinary sweep,
// up to its tested formulas: the matrix of make demo, ESMFold by default and under the article's
// settings, and a generated training run. Their agents replay each run under its quota.
// "settings" and "settings-training" compare twenty random allocator settings with the default.
// All of these fail if a formula lies below the exact boundary of a random size.
//
// The other loads are large, and their agents report what was predicted.
// Such a load is "esmfold", 898 cells with the simulator's recordings, where replay is most
// of the work; or a number of cells whose trace has four events, which leaves replay
// out. Each runs on a new fleet of each build in turn. Processor time counts from the
// submission on.
//
// The fleets of the loads without replay go on running. At the end they are asked in turn about random cells: for the
// quota, for the longest input that a card holds, and for the formula. That happens first at rest, and then while each
// of them measures a thousand of its cells again.
//
// A sweep that has not ended within the window is cancelled, and its row is marked.
// Two runs count as a cell there, and the submission and the predictions of cells that
// were never run are in its time: the figure is an estimate, most often too high.
//
// Only figures of one run compare. The form for CI counts work instead of time:
// TestWorkOfACellDoesNotGrowWithTheSweep in package coordinator, and TestAQuestionVisitsFewMoreCellsInALargeRegistry in
// package quota.
//
// Start reading at BenchmarkFleet.
package fleetbench
