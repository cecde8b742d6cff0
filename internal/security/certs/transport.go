package certs

import (
	"crypto/tls"
	"net/http"
	"sync"
)

// Transport is an HTTP transport that trusts whom a Reloader trusts at the time of each request.
type Transport struct {
	base    *http.Transport
	current func() *tls.Config

	mu     sync.Mutex // guards the rest
	config *tls.Config
	inUse  *http.Transport // made from config
}

// NewTransport sends requests as base would, with the TLS settings that current returns.
func NewTransport(base *http.Transport, current func() *tls.Config) *Transport {
	return &Transport{base: base, current: current, inUse: base}
}

// RoundTrip implements http.RoundTripper. Requests that are under way at a change keep their connection.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.mu.Lock()
	if config := t.current(); config != t.config {
		t.inUse.CloseIdleConnections()
		t.config, t.inUse = config, t.base.Clone()
		t.inUse.TLSClientConfig = config.Clone()
	}
	transport := t.inUse
	t.mu.Unlock()
	return transport.RoundTrip(r)
}

// Base returns the transport that NewTransport was given.
func (t *Transport) Base() *http.Transport { return t.base }

// CloseIdleConnections is what http.Client's method of that name calls.
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.inUse.CloseIdleConnections()
}
