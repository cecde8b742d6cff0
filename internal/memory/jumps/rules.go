// # From recordings to a formula
//
// Each build of a memory model looks for jumps in its recordings, so nothing else remembers them, and they go when
// their runs do.
//
//  1. If one curve fits all peaks, or formulas explain the tensors that are alive at them, there are none. If it
//     takes a padded length to do that, the jumps are its steps.
//  2. Otherwise Split divides the recordings into sides, and each gets its own model
//     (internal/memory/allocator/internal/family/sides.go). A size in the gap between two gets the scenarios of both.
//  3. Check runs narrow the gaps, with one run for each jump in a round (jumps.go of package checkruns). A run
//     that was ordered before its side was known only explores. Its miss does not count against the model of that
//     side, but still does in the gaps (coordinator/internal/advice/models/jumps.go).
//  4. A formula's envelope is cut at every side and gap. A side is vouched for only with a check run of its own,
//     and with a run just after a round length. Runs at the ends of a padding's steps lie on one line, and would
//     hide it.
package jumps
