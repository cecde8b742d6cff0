// Package tools has no code. Its folder holds the side tools, which a fleet does not need:
//
//	cli/doctor   the command doctor
//	cli/fit      the command fit
//	cli/measure  the commands measure and run
//	cli/plan     the command plan
//	cli/trace    the command trace, also with the subcommands that list and repair a fleet's traces
//	joblog       reads a job's log, and gives doctor's advice
//	measure      runs a user's job on this machine
//	vary         finds the largest size that fits
//
// They may import the fleet's packages, but only cmd/fleetctl may import them, as .golangci.yml checks.
// What they share with the fleet or the web UI lies outside this folder, and so do exported packages.
package tools
