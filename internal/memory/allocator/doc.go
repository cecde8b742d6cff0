// Package allocator says how much GPU memory a PyTorch job needs, from traces of its allocations.
//
// A trace is a list of [Event] values. [Compile] separates what the job asked for from what the allocator made of it,
// and keeps the requests as a [Program]. A job makes the same requests under every cap and setting, so a trace-driven
// simulation of the allocator can tell how it would fare under others:
//
//   - SelfCheck replays a program as it was recorded, to show that the simulation matches the real allocator.
//   - Replay runs it under one [Limit] and one choice of [Settings].
//   - Sweep finds the outcome under every quota, and the boundary from which on all pass. Search does so on a budget.
//
// A [Family] is a memory model. It is fitted to recordings of a few input sizes, and gives the Program of others.
//
// # Invariants
//
// The package is pure: it does no I/O, reads no clock and starts no goroutine. It refuses to guess: a trace whose
// blocks it cannot place where the real allocator did is reported, and a setting that it does not model is an error.
// A model that estimates says so in its [Domain]. Traces are not trusted, so the work on each is bounded.
//
// Programs and families are immutable and safe for concurrent use. Compiling a trace costs more than replaying it,
// so keep the Program.
//
// # Where the code is
//
// This package only gives public names to two others, whose comments explain the methods and document the fields.
// Below its folder internal, caching is the allocator with its replays and searches. Package family holds the memory
// models, and builds on caching.
package allocator
