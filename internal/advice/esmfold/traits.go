package esmfold

import "github.com/oomfleet/oomfleet/internal/advice/workloads"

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

// OpenExactModel returns the built-in memory model that may stand in for a fleet's own, or nil if the workload has none.
func OpenExactModel(workload string, params map[string]string) *workloads.Model {
	if !TraitsOf(workload).ExactModel {
		return nil
	}
	m, _ := workloads.Open(workload, params) // nil for parameters that are not built in
	return m
}
