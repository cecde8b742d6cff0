// Package jobchange decides what follows when a job's files or packages change. It is pure: the leader carries out
// what it says (coordinator/jobs.go), and agents find the files (agent/internal/jobwatch).
//
// A copy is one state of a job's files and packages. Each copy belongs to a version, which is a parameter of the
// cells, so results of two versions never meet in a formula. A run's manifest must agree with a copy of its cell's
// version (Admit), and agents announce which copy they have (EntryOf).
//
// Each combination of a workload's parameters is a job of its own, since it may read other files, and an edit may
// change it alone. So a sweep has one version of each of its jobs (Versions). Agents report on each job, which is
// why a matrix has at most 256 combinations.
//
// One rule decides the rest: a cell's result holds for the copy that ran it, and for those that have recorded the same
// allocations in that very cell. Survey finds the cells of which that is not known, and answers that rest on them
// warn. A spot check records each of them (Start). If all are the same, a new copy joins the old version. Otherwise it
// gets a version of its own, and the sweep of that version takes the recordings over (Advance). A recording
// that is higher than any before it is never lost: it goes to the new version's cell, or else to the old one. Until
// one of them holds for the copy, the check's sweep stays, also if it was cancelled (HandOver).
package jobchange
