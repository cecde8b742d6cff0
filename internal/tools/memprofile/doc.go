// Package memprofile says which lines of Python hold a recording's memory, what
// that memory is for, and which lines differ between two recordings.
//
// It reads events and stacks, and replays nothing: amounts are what tensors asked
// for, without the allocator's rounding and fragmentation. Boundaries come from
// package recording.
//
// Start reading at Top, then classifyBlocks and Diff.
package memprofile
