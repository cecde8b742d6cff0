// Package jobchange decides what follows when a job's files or packages change. It is pure: the leader carries out
// what it says (coordinator/jobs.go), and agents find the files (internal/jobwatch).
//
// A copy is one state of a job's files and packages. Each copy belongs to a version, which is a parameter of the
// cells, so results of two versions never meet in a formula. A run's manifest must agree with a copy of its cell's
// version (Admit). Agents announce which copy they have (EntryOf). One that the fleet does not know joins the old
// version if a spot check finds the same allocations (SpotCheck), and otherwise starts a new one (WithCopy).
package jobchange
