// Package snapshot owns the memory snapshots of PyTorch, the pickle files that
// torch.cuda.memory._dump_snapshot writes: Read takes one apart, Write makes one
// that PyTorch's own viewer opens.
//
// A pickle is a program, and this reader runs none. It knows the few opcodes that
// such a file has, all of which only put data together, and refuses every other. It reads as a stream and keeps an event in 40
// bytes: each distinct Python stack is kept once.
//
// A snapshot holds two things: the history, in which each device's allocator says
// what it did, and the segments, in which it says what it holds at the end. Where
// the history was switched on late, Device.Start works out what lay there before
// from both, backwards, and Device.Whole puts events in front that lead there.
//
// The package refuses to judge what a history is good for: that is package
// trace, whose Open gives a recording of any form with what is missing in it.
//
// Start reading at Read, then Device.
package snapshot
