// Package inventory decides what the fleet remembers of its GPUs, how each is checked, and which of them differ
// from the others. It is pure: package coordinator commits what it decides, and talks to the agents.
//
// # The inventory
//
// Heartbeats stay in the queue. The registry is written only when a GPU comes, goes or changes (Tracker).
// A GPU is known by its UUID, so pods that come and go on one card are one entry. By default nothing
// expires: where agents run only for sweeps, a node can be silent for months and still run jobs under its driver.
//
// # Checks
//
// A check runs two certified cells on one GPU, at their boundary and one step below it (NextRun). Only the
// readings are stored. The verdict is computed from the readings of all GPUs with that model, driver and torch
// (Judge), so nobody maintains reference values: what most of them show is normal, and in a tie the reading
// that leaves jobs more memory is. The run that certified a cell has a vote too, so that a single GPU is
// compared with something, and a change on all GPUs at once is noticed. The price is that a GPU's verdict can
// change as others are checked.
//
// A GPU that a majority of the online GPUs contradicts is set aside, and the cells that it ran are measured again
// (Verdicts.Spoiled). The leader stores each GPU's standing, which it keeps while it or the others are offline.
//
// # Answers
//
// Describe sums up the GPUs and their verdicts for package cover, which holds results against them. So an answer
// depends on the results and the GPUs as they are, and not on the order in which they came to be.
//
// No meter shows that a job has come to need more inside the allocator. When checks do, the leader stores that as an
// increase (Verdicts.FindIncreases), and answers add it to the older results.
//
// Start reading at Judge, then poll.
package inventory
