// Package protocol has what the API's client and server share besides the documents: the names of paths and headers,
// and the ways to send a request to a coordinator, which a follower also uses to reach its leader.
package protocol
