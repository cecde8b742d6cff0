// Package timeline owns the picture of a recorded run: how much memory was in use
// and reserved as it went on, where the allocator flushed, where it was refused,
// and what held the memory at the peak; and the same for every quota at once, as
// one case for each path through the allocator.
//
// It is pure, and it draws nothing. It refuses a recording that the model of the
// allocator does not follow.
//
// Start reading at Open, then Run.Under and Run.Cases.
package timeline
