// Package raftnode hosts the registry (package storage/registry) on
// hashicorp/raft with a raft-wal log: one Node is one server of the cluster,
// and a cluster of one is the default. It owns the data folder, the transport
// and the entry's bytes in the log. It refuses to know what a command means, to
// start on a damaged or incomplete data folder, and to bootstrap a folder that
// is not empty.
//
//	DataDir/lock            held while a process uses the folder
//	DataDir/log/            the log, with term, vote and a bound on lost entries
//	DataDir/snapshots/      the newest snapshots, at least two
//	DataDir/reached         an entry that was committed; a shorter log was cut
//	DataDir/served          the last entry that readers may have seen (served.go)
//	DataDir/abandoned/      snapshots of a restore that the cluster went on without
//	DataDir/removed         who has said that the cluster went on without this node (removed.go)
//	DataDir/addresses.json  what the configuration said of addresses, and when
//
// Ids are stable, addresses are not: of the addresses in Config.Servers and
// those in the log the newer count, so a cluster may come back under other
// addresses, all of them at once, and one node may move by Node.Add. The servers
// of the first start form the cluster; Node.Add and Node.Remove change it, and
// the leader (maintain.go) gives votes, removes the dead, and compares
// states. Recover is for a node whose cluster is gone.
//
// Incoming requests pass through an inbox, because raft alone does not survive one
// that comes twice after a snapshot, or a snapshot that never ends. What a start mends by
// itself is in repair.go, and how a member without its log votes safely is in lostlog.go.
//
// Each entry of the log has a checksum of our own (checked.go), because raft-wal is experimental.
//
// raft-wal stays at 0.4.1: 0.4.0 cannot reopen a log whose end was cut off, as a deposed
// leader's is (TestLogThatWasCutOpensAgain), and 0.4.2 does not build with raft 1.8.
//
// Start reading at Config and Open, then Node.Propose and fsm.
package raftnode
