package api

import "github.com/oomfleet/oomfleet/internal/security/secret"

// Token is a token of the API, for Access. Printed, logged or put into JSON it is
// the word "[secret]".
type Token = secret.Text

// TokenOf is the token with this text, as `fleetctl token new` shows it.
func TokenOf(text string) Token { return secret.Of(text) }

// ReadToken reads a token's file. It refuses one that others than its owner may read.
func ReadToken(path string) (Token, error) { return secret.ReadFile(path) }
