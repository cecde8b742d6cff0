// Package proto owns the words of OOMFleet and the documents that cross a
// process boundary: the queue, the HTTP API, the registry's log and the JSON
// that fleetctl prints. It holds data and small pure rules about that data; it
// refuses to do I/O, to read a clock or to import any other package of ours.
//
// The words, once and for every package, log line, metric and page:
//
//   - A cell is one combination of a test matrix: sequence length x batch x
//     chunk size x driver x environment x parameters, for one workload on one GPU
//     model and one quota kind. Cell.ID names it; neither agent nor submission is in it.
//   - A quota is a limit on GPU memory of one QuotaKind, a multiple of the step.
//   - The boundary is the smallest quota on the grid from which on every quota
//     passes (the survive quota). A boundary without its kind is meaningless.
//   - A sweep is one submission of a matrix.
//   - A task is one run that an agent is asked for: a recording (uncapped, with
//     the allocator's trace) or a probe under a quota. An attempt is one try.
//   - Evidence is what an agent saw; an Outcome is what it means; a Result
//     carries both back. An out-of-memory is a result, never an error.
//   - A fence is the raft index of the entry that issued a task. The registry
//     takes the first result under the current fence.
//   - A stack is GPU model, driver, CUDA, torch and library versions. The
//     card's UUID identifies the agent's card and is never part of a stack.
//   - An origin says how a number came to be: measured, simulated or imported.
//     The three never mix in a group and never overwrite one another.
//
// Words of the code, which users seldom meet (fleetctl help terms has theirs):
//
//   - A variant is a workload with one combination of parameters. Each is a job of
//     its own, with its own versions, quotas and formulas. A sweep may have several.
//   - A pool is the queue of one origin, GPU model and driver. Its window is how
//     many tasks may lie there; the leader holds back the rest.
//   - The audit is the leader's look, every few seconds, for open tasks that the
//     queue lacks and closed ones that it still has.
//   - An agent keeps a finished run in its outbox until the result is in the queue.
//     There it is a report, until the leader's intake has committed and acked it.
//   - A family is the cells that differ only in length, batch, allocator settings
//     and quota. A bracket is the two quotas between which a boundary is assumed. A
//     lesson is what the trace of a probe shows that contradicted its prediction.
//   - A meter is one way to read memory. A ballast is a process that holds all of a
//     card but a device quota. The guard ends a runner's descendants when its agent dies.
//   - A canary is a message or an object that tries queue or trace store at a start.
//   - A trigger is why the fleet submitted a sweep by itself.
//
// Start reading at Cell, then Task, Result and Boundary.
package proto

// Version is the protocol version. It is part of every cell id, so results of
// another protocol can never be mistaken for results of this one.
const Version = 1
