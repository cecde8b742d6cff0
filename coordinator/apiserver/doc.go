// Package apiserver owns the HTTP interface of a coordinator: JSON in and out, an
// OpenAPI 3.1 document generated from the Go types (/openapi.json), health and
// metrics. It refuses to decide anything: reads answer from this node's view of
// the registry, with the index they hold at; writes go to the coordinator, on
// whichever node leads. Package api has the documents, and the Go client.
//
// Every answer names the log position that it was read at, and how old that may
// be; a read may ask to be consistent or at most so old. A write that reaches a
// follower is passed on to the leader once; a second hop is refused.
//
// A follower's age is the time since it last heard from the leader, if it has applied
// all that it knows of; else the time since its last entry, by the two machines' clocks.
// A process that was stopped as a whole may take an old message for a new one until the
// next heartbeat. A node that has not heard of a sweep asks the leader before it denies it.
//
// Traces come through the coordinators, so that the store's keys and network stay the
// fleet's own. A presigned address is a secret while it lasts: never logged or cached.
//
// Start reading at New, then sweeps.go; api.Client is the other side.
package apiserver
