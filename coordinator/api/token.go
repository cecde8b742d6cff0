package api

import (
	"log/slog"

	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// Token is a token of the API, for Access. Printed, logged or put into JSON it is
// the word "[secret]".
type Token = secret.Text

// TokenOf is the token with this text, as `fleetctl token new` shows it.
func TokenOf(text string) Token { return secret.Of(text) }

// TokenSource has the token that a client shows now.
type TokenSource interface{ Current() Token }

// WatchToken reads a token's file, and refuses one that others than its owner may read. The file is read again before
// each request. While it is missing, empty or refused, the previous token stays in use. log is told of that and of
// each change. It may be nil.
func WatchToken(path string, log *slog.Logger) (TokenSource, error) {
	file, err := secret.Watch(path, log)
	if err != nil {
		return nil, err
	}
	return file, nil
}

// fixedToken is a token that never changes.
type fixedToken struct{ token Token }

func (t fixedToken) Current() Token { return t.token }
