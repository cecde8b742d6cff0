// Package inventory decides what the fleet remembers of its GPUs, how each is checked, and which of them differ
// from the others. It is pure: package coordinator commits what it decides, and talks to the agents.
//
// # The inventory
//
// Heartbeats stay in the queue. The registry is written only when a GPU comes, goes or changes (Tracker).
// A GPU is known by its UUID, so pods that come and go on one card are one entry. Nothing expires with
// time: where agents run only for sweeps, a node can be silent for months and still run jobs under its driver.
//
// # Checks
//
// A check runs two certified cells on one GPU, at their boundary and one step below it (NextRun). Only the
// readings are stored. The verdict is computed from the readings of all GPUs with that model and driver
// (Judge), so there is no baseline to maintain: what most of them show is normal, and in a tie the reading
// that leaves jobs more memory is. The run that certified a cell has a vote too, so that a single GPU is
// compared with something, and a change on all GPUs at once is noticed.
//
// A GPU that a majority contradicts is set aside, and the cells that it ran are measured again (Verdicts.Spoiled).
//
// # Increases
//
// Results do not say which firmware they were measured under. So when the normal GPUs need more than the certifying runs did,
// or a cell needs more when it is measured again, the leader stores the increase (Verdicts.FindIncreases). Answers add it to
// every older result of that model and driver, and FindOutdated lists the sweeps that have such results.
//
// Start reading at Judge.
package inventory
