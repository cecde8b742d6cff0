// Package coordinatortest has what tests of the coordinator and its parts stand on:
// a registry of one node that commits at once, and a trace store in memory. Both fail
// when a test says so. Start reading at Replica.
package coordinatortest
