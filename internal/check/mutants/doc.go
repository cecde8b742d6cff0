// Package mutants measures how many planted faults the tests catch in the code that decides a cap
// or guards a user: make mutants. The mutation tester gremlins plants them, one at a time, in a
// copy of the repository. Each fault swaps an arithmetic operator, negates a comparison, or moves
// a comparison's boundary (< for <=).
//
// Gremlins cannot draw a sample, runs only a package's own tests, counts a fault that does not
// compile as caught, and limits tests by the clock. So this test program stands in for the go
// command that gremlins calls (gocommand_test.go), and these rules hold:
//
//   - Faults are drawn from all code, covered or not. A fault that no test reaches survives.
//   - A fault that does not compile is left out of the share.
//   - A test that uses several times its usual processor time has caught an endless loop. A test
//     that only takes too long by the clock has caught nothing, since the machine may be busy.
//   - Tests see read-only files, empty temporary folders and no network (confine_test.go), because
//     a faulty sandbox writes where it should not. The machine must allow user namespaces.
//
// The run fails if the tests catch fewer than 85 % of all faults. A sample fails only if it falls short
// by more than chance explains (verdict_test.go). A fault costs about 3.5 s of processor time.
//
// Start reading at BenchmarkMutants.
package mutants
