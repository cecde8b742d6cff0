// Package caching simulates PyTorch's CUDA caching allocator. It replays a recorded trace under any limit and
// settings, and searches for the quotas under which the job passes. It knows nothing of input sizes; see package
// family for that. Start reading at [Event] and [Settings], then [Allocator.Malloc], then [Program].
//
// # The allocator
//
// The rules are those of torch 2.1 to 2.16, with the native backend on one device. Requests are rounded to 512 bytes
// and served from a small or a large pool by best fit, with ties broken by [TieRules]. Blocks are split, and merged
// again within a segment of the driver. When the limit refuses a new segment, the allocator releases oversize blocks,
// then flushes its cache and retries. Garbage collection, expandable segments and frees deferred by record_stream are
// modelled too. [ReadEnv] knows where versions read the settings differently.
//
// A CUDA graph or a torch.cuda.MemPool allocates from a private pool (Event.Pool). Rounding, best fit and splitting
// are the same there, and the same limit counts it. Three rules differ (CUDACachingAllocator.cpp: get_pool, malloc,
// release_cached_blocks):
//
//   - Free blocks serve only requests of the same pool and stream, which together are a [Lane].
//   - A request that the limit refuses is not retried after a flush, except in a MemPool from torch 2.13 on.
//   - Flushes and garbage collection leave the pool alone while its owner lives.
//
// No trace shows when the owner goes. A pool's segments are therefore given back where the recording gave them back,
// and never earlier, so a run may need less than predicted. Not modelled are use_on_oom and no_split of MemPool, the
// checkpoints of torch.compile's graph trees, and that a capture also denies the retry to other streams. The
// self-check reports no_split and checkpoints where they move a block. A MemPool is told from a graph only on the
// default stream.
//
// # Replays
//
// [Compile] turns a trace into ops, in which slot numbers stand for addresses. A replay executes them and stops at the
// first refusal. It detects cycles: once the turns of a loop return to an earlier state, it skips the rest
// (stretch.go, and churn.go for turns that give segments back). The self-check is a replay under the recorded settings
// that compares every address.
//
// # Searches
//
// Passing is not monotonic in the quota, so bisection would miss fail bands. A sweep is a parametric search instead.
// A replay notes its comparisons with the limit, and so answers for the whole interval of quotas that decide them
// alike. The next replay starts just below, from a checkpoint before the first comparison that changes (sweeper.go,
// forks.go). Each distinct path is thus replayed once. With max_split_size_mb there are hundreds, and with expandable
// segments or garbage collection too there are thousands, but many of those can be proven to pass without a replay
// (safe.go, garbage.go).
// Where addresses broke a tie, the whole sweep is repeated under the other layouts; replaying only the quotas at the
// edges would be quicker, but miss fail bands. A job whose steps all differ in size has hundreds of paths that share
// little. [Program.Search] bounds the work on it, and says which quotas it left out.
//
// # Invariants
//
//   - A Program never changes once it is built.
//   - A replay depends on its limit only through the comparisons that its gate notes. A sweep is exact because of that.
//   - Skipping turns and resuming from a checkpoint give the same result as executing every op.
//   - A sweep predicts nothing from a recording that fails its self-check.
//   - Work is bounded, since a trace is not trusted.
//
// A trace may hold 2^18 segments at once and name 1,024 streams, and package storage/trace reads at most 2^23 events.
// The self-check and the sweep together may take 2^36 steps, which is some minutes (SweepOptions.MaxWork), and then
// fail with [ErrTooMuchWork]. A step is an eighth of an op, or a visit to one block or range, or a copy of 16 bytes
// (meter.go). Every 2^22 steps the caller is asked whether to stop. A sweep keeps at most 512 MiB of checkpoints.
// TestSweepWithinItsReplays and family's TestManyCellsWithinTheirReplays count the work, and `make bench` times it.
//
// # What the memory models use
//
// [ShapeOf] takes a program apart into steps and sizes, and a [Builder] puts one together. [Run] replays one [Pass]
// after another. Package allocator makes Program, Settings and others public, so what only the models need of these
// types is a function here, never an exported method or field.
package caching
