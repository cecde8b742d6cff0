// Package models predicts what a job needs between the sizes that have run. It has two ways: to replay a memory model,
// and to interpolate between the swept cells. It decides which memory models are trusted, and learns from check runs
// how far either way can be relied on. It adds no margin, but says which kind of evidence a prediction is.
//
// Start reading at Set.Predict and Set.Estimate. ListDoubts says why runs do not vouch for some sizes, for quotas and
// formulas alike.
//
// # How far a memory model is believed
//
// When a model is built, each recording that lies between others is left out, and predicted from the rest. That takes
// six such recordings. It counts once six check runs have been made, the last round had no miss, and the job has no
// noise (foresight.go). There are two grades:
//
//   - For each of those recordings, a scenario had its peak and one was enough for its boundary, both within 0.5 %.
//     Answers then get no allowance for what earlier models got wrong, and bends in the length count as explained.
//   - For each of them, a scenario missed its peak by at most an eighth of the memory that grows with the input. Bends
//     in the length count as explained, but those answers get the margin of sizing.Sparse.
//
// A peak that falls is explained only if a rule says which variant each size takes, such as "another one at multiples
// of 8". Without such a rule, falls of up to that eighth get the margin of sizing.Sparse too.
//
// # Runs that no model explains
//
// A run shows a bend if it lies above the line between two others by 2 % and 16 MiB, plus the job's noise. Located
// jumps explain some bends; see jumps.FindBends. A memory model explains those in the length if check runs have found
// it exact and the peak never falls, or if it has foreseen its recordings as above. Along an axis with any other bend,
// a size between the runs gets at least this much (bends.go):
//
//   - If the runs rise in steps with the length, it gets what the next larger run needed.
//   - If they rise in steps with the batch size, it gets the same, or the need of the next batch size that has run at
//     a shorter and a longer length, whichever is less. That need is its prediction, and no less than the line between
//     those two runs.
//   - If they fall once, and no search for jumps is made, it gets what the next larger run of the nearest batch size
//     needed. Just before the fall, it gets the last run, scaled up with the batch size and the square of the length.
//   - If they go up and down, it gets its prediction plus the most by which a run lies above its neighbours, scaled up
//     with the input. It gets no less than the line between the high runs around it, where the shortest and the
//     longest run count as high.
package models
