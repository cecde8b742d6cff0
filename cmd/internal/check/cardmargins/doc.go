// Package cardmargins finds how much more the built-in workloads need on each virtual card than on
// the H200, where their models were recorded. `make card-margins` runs it, and stores the result
// in package workloads.
//
// A card's allowance is the largest share by which any run's boundary exceeds that on the H200.
// Answers for ESMFold already cover both sizes of cuBLAS's workspace, so the H200 runs with both.
//
// Start reading at BenchmarkCardMargins.
package cardmargins
