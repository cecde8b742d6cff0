package esmfold

import "github.com/oomfleet/oomfleet/internal/memory/workloads"

// Traits is what is known about a workload before it has run. The zero value, for any job but ESMFold, knows nothing.
type Traits struct {
	// ExactModel means that every tensor's size is a polynomial in length and batch size. A few recordings then
	// give a memory model that holds beyond them, and needs few check runs.
	ExactModel bool
	// SmoothWithoutChunks means that nearby sizes lose about as much to fragmentation, unless chunks are on.
	SmoothWithoutChunks bool
	// MostlyBatchOne means that most users run one input at a time, so that formula is worth more replays and pieces.
	MostlyBatchOne bool
}

// TraitsOf returns what is known about a workload.
func TraitsOf(workload string) Traits {
	known := workload == workloads.ESMFold
	return Traits{ExactModel: known, SmoothWithoutChunks: known, MostlyBatchOne: known}
}
