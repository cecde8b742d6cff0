// Package zoo holds long tests only. They measure how often trusted answers are too low. The zoo draws random jobs
// that never change, sweeps each on a toyfleet.Rig of its own, and asks about it in every way. A rule for answers is
// worth keeping only if a figure gets worse without it:
//
//	go test -tags long ./coordinator/internal/test/zoo -v -run '^TestZoo$' -zoo.seed 1000 -zoo.n 200
//
// docs/measured/misses.md has the figures. Start reading at playZoo.
package zoo
