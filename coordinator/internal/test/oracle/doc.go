// Package oracle holds tests only. They play random histories on a toyfleet.Rig, and judge the fleet's answers by the
// properties in rules.go. CONTRIBUTING.md says how to read a failure. To play other histories:
//
//	go test ./coordinator/internal/test/oracle -run '^TestOracle$' -history.seed 100 -history.n 20
//
// Start reading at script.play. The oracle's parts are:
//
//	steps_test.go       what operators do: every write operation of the API
//	world_test.go       what happens to the job and the GPUs
//	truth_test.go       what the job knows of its own runs
//	growth_test.go      when a run has shown that it has grown, and when an answer is excused
//	properties_test.go  what must hold
//	finding_test.go     what must hold of the list of sweeps that are out of date or miss a GPU
//
// TestOracleWithShortHistories plays only those in which torch changes under two matrices. Other files tell fixed
// stories that the oracle judges, such as a year of twenty teams.
package oracle
