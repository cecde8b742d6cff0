package protocol

import (
	"errors"
	"net"
	"net/http"
	"net/url"

	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// NoRedirect makes a redirect an answer like any other.
func NoRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// IsPrivate reports whether nobody else can read what is sent to u: it goes over
// TLS, or does not leave this machine.
func IsPrivate(u *url.URL) bool {
	return u.Scheme == "https" || u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
}

// SetToken adds the token to a request, if there is one.
func SetToken(r *http.Request, token secret.Text) {
	if !token.Empty() {
		r.Header.Set("Authorization", "Bearer "+token.Reveal())
	}
}

// WasNotSent reports whether a request was not sent at all.
func WasNotSent(err error) bool {
	dial, ok := errors.AsType[*net.OpError](err)
	return ok && dial.Op == "dial"
}
