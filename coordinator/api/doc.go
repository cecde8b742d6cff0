// Package api is the Go client of a fleet's HTTP interface, with the documents that it sends and receives. fleetctl and
// the web UI use it too. Start reading at NewClient.
//
// The server is in package apiserver, which imports this one. Nothing here may import the coordinator, so that a
// program that only asks a fleet does not compile it. A document that the leader's packages need too belongs in package
// apitypes.
package api
