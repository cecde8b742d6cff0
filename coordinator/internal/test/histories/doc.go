// Package histories holds tests only. They let random things happen to a toyfleet.Rig, and check its answers after
// every step:
//
//	TestRandomRunHistories  teams sweep the toy job while it changes; rules.go lists what must hold
//	TestRandomHistories     GPUs, drivers and leaders change; each answer must cover a GPU or name it
//
// Long tests also change a job's files and send its reports, and nightly ones compare the answers with those of the
// last release. To play other histories:
//
//	go test ./coordinator/internal/test/histories -run '^TestRandomRunHistories$' -history.seed 100 -history.n 20
package histories
