// Package tolerance says how far a predicted boundary may miss the real one and still count as exact.
// A memory model must reproduce its recordings that closely, and test runs judge its predictions by the same measure.
package tolerance

const (
	// Low allows a prediction to be too low by one part in so many: 0.5 %, half of the margin for the script.
	Low = 200
	// High allows a prediction to be too high by one part in so many: 3 %.
	High = 33
	// Rough allows a model that gets an allowance to be off by one part in so many of the memory that grows with the
	// input. That is half of the allowance.
	Rough = 8
)
