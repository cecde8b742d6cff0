// Package devfleet runs a whole fleet on one machine: the queue,
// coordinators and agents, each a process of its own and a re-execution of
// fleetctl, on random ports of the loopback interface. `fleetctl dev` is it, and
// the end-to-end tests kill its processes. Traces lie in a folder; the tests put a
// real S3 server in front of it.
//
// One program has every role, so that a newcomer sees a whole fleet work without Docker
// and without installing servers, and tests can kill each part for real. A server prints its
// address as its first line, which means that it is ready; its stdin is a lifeline, of which
// the parent holds the other end, so it ends when the parent dies, by kill -9 too. The
// parent starts a child again when it dies, and ends all in the reverse order of start.
//
// It refuses to share anything between the processes but what a real fleet
// shares: the configuration file, the network, and the store's keys in the
// environment. A process that dies is started again, on the same address.
//
// Start reading at Config and Fleet.Run; process.go is one supervised child.
package devfleet
