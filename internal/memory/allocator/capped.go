package allocator

import "github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"

// CappedRun is what the trace of a run under a quota says of its program.
type CappedRun = caching.CappedRun

// ReadCapped reads the trace of a run under a quota.
func ReadCapped(events []Event) (CappedRun, error) { return caching.ReadCapped(events) }

// Change is how a run differs from the program that was predicted for it.
type Change = caching.Change

// Splice returns the program of a refused run: what it did, and then what the whole program does from there on.
func Splice(c CappedRun, whole *Program, set Settings) (*Program, Change, error) {
	return caching.Splice(c, whole, set)
}

// SpliceApart is Splice for a run that lacks parts of the whole or has long ones of its own, as compiled code does.
func SpliceApart(c CappedRun, whole *Program, set Settings) (*Program, Change, error) {
	return caching.SpliceApart(c, whole, set)
}

// ErrSplice is returned when a refused run does not match the start of the whole program.
var ErrSplice = caching.ErrSplice

// Served returns a recording up to its first out-of-memory error, as if that request had been served. Its boundary is a
// lower bound of the whole run's.
func Served(events []Event, recorded Settings) ([]Event, error) {
	return caching.Served(events, recorded)
}

// ErrNotRefused is returned by Served for a recording in which nothing was refused.
var ErrNotRefused = caching.ErrNotRefused

// Caught says how a job goes on that catches an out-of-memory error.
type Caught = caching.Caught

// CaughtResult is the result of Program.ReplayCaught.
type CaughtResult = caching.CaughtResult
