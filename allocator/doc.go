// Package allocator owns the model of PyTorch's CUDA caching allocator and what
// is read off it: the replay of a recorded trace under any cap and settings,
// the self-check of a recording, the exact sweep over all quotas, and allocation
// programs, which say what runs of other lengths and batches do. It is pure: no
// I/O, no clock, no goroutine. It refuses to guess: a trace that the
// model does not place where the real allocator placed it is reported, and a
// setting that it does not model is an error.
//
// The rules are those of torch 2.1 to 2.16 (native backend, one device): rounding to
// 512 bytes, a small and a large pool, best fit (see TieRules for ties),
// splitting, merging inside a driver segment, release of oversize blocks, flush
// and retry, garbage collection, expandable segments, and frees deferred by
// record_stream. ReadEnv knows where versions read settings differently.
//
// # Private pools
//
// A CUDA graph, and a torch.cuda.MemPool, allocates from a pool of its own (Event.Pool).
// Rounding, best fit and splitting are those of the default pool, and the same limit counts
// it. Three rules differ (CUDACachingAllocator.cpp: get_pool, malloc, release_cached_blocks):
//
//   - Free blocks serve requests of the same pool and stream only.
//   - A request that the limit refuses is not retried after a flush.
//   - Flush and garbage collection leave the pool alone while its owner lives.
//
// No trace shows when the owner goes, so a pool's segments are given back where the
// recording gave them back, and never earlier: a run may need less than is said. Not modelled are
// use_on_oom and no_split of MemPool, the checkpoints of torch.compile's graph trees, and
// that a capture also denies the retry to other streams. The self-check reports no_split
// and checkpoints where they move a block.
//
// # Epochs
//
// A job that goes through a data set takes fewer steps at a larger size, and its last step is smaller. Its
// recordings are cut into steps (findStepStarts), rules are found for their number and the size of the last
// (batching), and a run of another size is put together from the recorded steps (epochs). Steps that do more
// at regular intervals are told apart by their numbers (period), and what a job keeps of every step is
// adapted to their number (roleMatch). Family.GuessesAt says what the recordings leave open.
//
// # Cost
//
// Nothing in a trace is believed, so what one can make its reader do is bounded, and then
// refused with ErrTooMuchWork or ErrFormat: 2^23 events, 2^18 segments at once, 1,024 streams; 2^36 steps for self-check and
// sweep together (SweepOptions.MaxWork), some minutes; 512 MiB for the checkpoints that a sweep keeps. A step is an op's eighth, or
// one block, range or copied 16 bytes that is gone over (meter). Work asks every 2^22 steps whether to stop.
//
// A replay leaves out the turns of a loop once they go round a cycle of states without asking the driver
// (stretch). A sweep replays each distinct path through the program once, from the checkpoint where it leaves
// the path before it (sweeper, forks). With max_split_size_mb there are hundreds or thousands of paths. Replaying only
// the quotas at the edges under the other layouts would be quicker and miss fail bands. TestSweepWithinItsReplays and
// TestManyCellsWithinTheirReplays count the work; make bench takes the time.
//
// A job whose steps all differ in size has hundreds of paths that share little. Search
// bounds the work on such a recording, and says which quotas it left out.
//
// Compiling a trace costs more than replaying it, so keep the Program.
//
// Start reading at Event and Settings, then Allocator.Malloc, then Program,
// which is a compiled trace with Replay, SelfCheck and Sweep, then Family, which
// gives a Program for cells that nobody recorded.
package allocator
