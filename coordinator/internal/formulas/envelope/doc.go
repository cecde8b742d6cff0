// Package envelope makes the formulas for cap and reserve of one group of cells: upper envelopes of the caps that its
// sizes get as quotas. It finds no boundary and picks no margin; the caller passes the function that quotas use.
//
// Fragmentation makes the boundary jump between nearby sizes, so every size in the group's range is asked about if
// the budget allows it. Otherwise each size of a sample stands for its neighbours, which is a weaker kind of
// evidence. The range is then split where that saves most memory.
//
// Start reading at Fit. range.go finds the range, and boxes.go keeps its shape simple. survey.go finds the boundaries
// in it, and floor.go keeps each search short. split.go chooses the domains, or tiling.go where every size is known.
// needs.go picks the sizes whose exact needs go with each formula. work.go counts what the replays cost, and ends a
// sample when that is too much.
//
// # The budget of work
//
// A fit counts the allocations and frees that it replays, and not its time, so that every coordinator arrives at the
// same formulas. The budget grows with the job and the range of sizes, and is the same under all allocator settings. A
// very long recording gets up to four times the usual maximum. A search that has begun is finished, and each formula
// gets its corners and at least fewestPoints sizes whatever they cost, so a fit can exceed its budget by that much.
//
// When the budget is spent, the formulas rest on the sizes so far, and their notes say so. The price, under settings
// that are slow to replay, is a smaller sample with a larger margin: at least that of sizing.Approximate with 300 sizes
// or more, and that of sizing.Sparse with fewer. A formula keeps its usual margin if all of its sizes were replayed, or
// if a whole first sample had shown that memory grows smoothly.
//
// If a memory model is so rough that every size already gets the margin of sizing.Sparse, more sizes would not lower
// that. Its fit then replays only a small sample.
package envelope
