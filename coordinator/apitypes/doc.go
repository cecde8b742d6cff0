// Package apitypes has the documents of the HTTP API that the leader's own packages make or read, such as the reply
// to a submission. They are here so that the client in coordinator/api can use them without importing the
// coordinator. The package decides nothing, and imports no part of the server.
package apitypes
