// Package fleetsim owns the fleet simulator: whole fleets (three coordinators on a
// replicated log, a queue, a trace store, agents with cards) in simulated time,
// drawn from a seed and disturbed by faults, and the checks that no fault may
// break. It refuses to decide anything that the fleet decides: plan.Planner,
// registry.Machine, the coordinator's round and intake (coordinator.Term), the
// allocator's replay and outcome.Classify are the real ones. Around them stand
// models of what is not ours: raft, JetStream, S3, processes, a card.
//
// Everything runs on one goroutine at a time. The real code is written to block;
// it runs in coroutines (iter.Pull), which give way wherever it waits for the log,
// the queue or the store, so that a leader can lose its office between any two
// steps. An event heap says what comes next; there is no clock, no network and no
// chance but the seed's. The same Config always gives the same History.
//
// # Running it
//
//	make sim                        # 10,000 histories from seed 1 on
//	make sim SEED=77 N=1            # one
//	make sim FAULTS=leader,stream   # only these faults; also CELLS=n (at most), AGENTS=n (for each stack)
//
// A seed that breaks a promise is made smaller (fewer faults, agents, cells), and printed
// with the command that plays it again and the last lines of its story.
//
// # What goes wrong
//
// Agents crash and pause, in a run and between two steps of a delivery; runs are killed, hang, run out of
// memory elsewhere; neighbours take memory; cards are lost, drivers change; agents are
// drained. The queue delivers twice, out of order, loses acks, does not answer, fills its disk, and
// comes back empty. The trace store and the log are slow or gone. Leaders change, and calls of the old
// one arrive up to 20 s late; coordinators die and come back from snapshots; answers are
// lost; clocks jump by up to an hour. Backups take the registry's place while everything goes
// on; garbage is collected; results arrive that nobody's run gave. One cell in four deviates from
// its recording. Each history draws whether a fault comes never, seldom or often; after half a
// minute to six no new one comes, and everything must settle within an hour.
//
// # What must hold
//
// Each town is played alone and disturbed, and faults, order and number of agents may change no state
// and no boundary. Beside that (checker, books, end): a result counts once, under its fence, cell, quota and
// stack; nothing is run that was not issued; a report is acked once it is in the log; a cell
// settles once, on a counted pass and a counted fail one step below; a standing order starts
// one sweep for each new driver and max_per_day a day; verdicts are those of the truth; no
// task and fence is issued twice, after a restore too; nothing is collected that the registry
// knows; replicas have one state at one entry; check runs finish and keep their limit, and no
// formula is below what a run at that size has shown.
//
// TestPlantedBugs, at night, plants bugs by a switch and wants each found within 20 seeds, most of them.
// Edits that no seed finds, as a second guard stands behind them or no promise is about them: an Issue from an
// older view, a second Settle, how many crowded runs are too many, closed tasks that stay in
// the queue, a recording whose trace is lost, a fit that is made too early.
//
// TestGPUHistories goes on after a town's sweeps, under the same faults: a card goes odd, an operator
// checks all GPUs, measures again and retracts a cell, and the leader dies during the check.
//
// Not played: another torch or CUDA under one driver, repeats that a person asks for, a bucket that others
// remove from, bugs of raft, NATS and S3 themselves, data races, files and processes.
//
// Start reading at Run, then sim (what there is), fault (what goes wrong) and
// checker (what must hold).
package fleetsim
