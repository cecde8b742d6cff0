// # The properties
//
// The oracle judges the fleet by what a toy job really needs, and reads no stored run. Its histories draw from
// every write operation of the API, and from changes of the job and the GPUs. A third of its jobs have jumps. In a
// third the agents watch its files, so that a report leads to a spot check. A history that fails is cut down to a
// few steps, and names the number of the property that it breaks.
//
// An answer is excused only if the job has grown at its size, and no run has needed clearly more than the old job
// would have, apart from what stays unseen (docs/reference/answers.md, "When a job has grown"). Otherwise:
//
//  1. The job passes under every trusted quota, formula and pin, with as much noise as its runs have shown at two
//     sizes. If they have shown none, it passes without noise, or as it was recorded at that size.
//  2. Every trusted reserve holds on each GPU that the question covers.
//  3. If the job was wrong only during one sweep, both hold as soon as that is taken back.
//
// And in any case:
//
//  4. The fleet comes to rest.
//  5. Whoever does what the warnings say, at most twice, gets trusted answers. A smooth job needs no more than the
//     default check runs for that, whatever other teams sweep.
//  6. A steady job never gets an increase.
//  7. No size loses its trust through a new leader or through anything that operators can do, not even for a moment:
//     submitting, cancelling, measuring again, and every other operation of the API. Only those are exempt that
//     withdraw evidence, restore a backup, or check or forget GPUs. Removing a sweep that was measured again, and
//     "--remeasure --again" where it deletes check runs, may take the trust until the fleet is at rest. So may any run
//     of a job with jumps. A piece of a formula whose sizes have all run is exempt, since a fit may join it with
//     untested ones. So is a matrix with fewer check runs than the default if a sweep has shown a new jump: that
//     contradicts the memory model, and each side needs check runs of its own.
//  8. After "--remeasure --again", answers lie at most 10 % above those of a fresh fleet. For a job with noise or
//     jumps, that holds at the swept sizes that have run.
//  9. At rest, "cluster status" lists exactly the matrices whose answers are out of date or miss a GPU.
//  10. "--remeasure" empties that list, and runs nothing on the next night.
//  11. A listed matrix's screens and pages start with the same cause and command, and that command cures it.
//  12. At rest, no quota is raised for a memory model that has yet to be tested.
//  13. A program that asks for no estimates gets a quota, or a piece of a formula, exactly if that is trusted.
//
// An increase is the leader's record that a job has grown; see package growth. A sweep is taken back when an
// operator removes it as wrong.
package oracle
