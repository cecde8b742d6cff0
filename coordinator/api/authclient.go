package api

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

// Access is how a client shows who it is, and whom it trusts. The zero value
// sends no token and trusts what the system does.
type Access struct {
	// Token is sent to every coordinator, but only over TLS or to this
	// machine: over plain HTTP anybody on the way could keep it.
	// TokenOf and ReadToken make one.
	Token Token
	// CurrentToken, if not nil, is asked before each request in place of Token. WatchToken makes one.
	CurrentToken TokenSource
	// TLS says whom to trust; nil is the system's authorities.
	TLS *tls.Config
	// CurrentTLS, if not nil, is asked before each request in place of TLS, so that the trusted
	// authorities can change. It must return the same pointer until they do.
	CurrentTLS interface{ Client() *tls.Config }
	// Insecure sends the token over plain HTTP all the same.
	Insecure bool
}

// errPlain refuses to show a token to a network.
var errPlain = errors.New("the token would be sent over the network unencrypted: use https://, or --insecure on a trusted private network")

// With returns a client that asks the same coordinators with this access. It
// fails when one of them could only be shown the token in plain text.
func (c *Client) With(a Access) (*Client, error) {
	inner := c.http.Transport
	if reloading, ok := inner.(*certs.Transport); ok {
		inner = reloading.Base()
	}
	transport := a.Secure(inner.(*http.Transport).Clone())
	token := a.CurrentToken
	if token == nil {
		token = fixedToken{a.Token}
	}
	hasToken := a.CurrentToken != nil || !a.Token.Empty()
	for _, base := range c.bases {
		u, _ := url.Parse(base) // NewClient has checked it
		if hasToken && !a.Insecure && !protocol.IsPrivate(u) {
			return nil, fmt.Errorf("coordinator at %s: %w", base, errPlain)
		}
	}
	// A token is for the coordinators that were named, so no redirect is followed.
	client := &http.Client{Transport: transport, CheckRedirect: protocol.NoRedirect}
	return &Client{bases: c.bases, http: client, token: token, options: slices.Clone(c.options)}, nil
}

// Secure gives a transport these TLS settings.
func (a Access) Secure(transport *http.Transport) http.RoundTripper {
	transport.TLSClientConfig = a.TLS
	if a.TLS != nil || a.CurrentTLS != nil {
		transport.ForceAttemptHTTP2 = true
	}
	if a.CurrentTLS == nil {
		return transport
	}
	return certs.NewTransport(transport, a.CurrentTLS.Client)
}
