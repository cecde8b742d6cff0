// Package workloads owns the built-in models of ESMFold and ESMFold2: what a run of any
// length, batch, chunk size and number of recycles allocates, and how long ESMFold takes.
// It replays nothing and adds no margins; packages replay and sizing do that.
//
// A model is a set of templates, one for each way of loading and each code path of the
// forward pass. They come from small runs on a real GPU whose loops were marked while they
// were recorded, and the tests compare them with other real runs, allocation by allocation.
// `make builtin-record` records them again; `make builtin-models` rebuilds models.zip from
// the committed recordings without a GPU.
//
// Start reading at Open, then template.go.
package workloads
