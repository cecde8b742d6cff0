// Package toyfleet runs the real coordinator with simulated GPUs, for tests of what a fleet answers. A Rig is the
// coordinator's queue, trace store and clock. It works on one goroutine, so the same steps always give the same fleet.
// It uses only the coordinator's exported methods, and takes the leader's steps through coordinator.Term.
//
// Its GPUs run two jobs. One is ESMFold on the simulated card, which a WatchedJob can give a script that changes.
// The other is the toy job (Job), a user's own program whose true need is known at every size:
//
//	r := toyfleet.NewToyRig(t, sim.Driver)
//	r.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [40, 80]"})
//	r.WantTrusted("after the sweep", toyfleet.LengthsBetween(40, 80, 1))
//
// The tests in this folder each tell one story on a rig, such as a firmware update or a job that grows. The packages
// histories, oracle and zoo draw theirs at random. For faults of the queue, the log and processes, see fleetsim.
//
// Start reading at Rig.Step.
package toyfleet
