package natsq

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/oomfleet/oomfleet/internal/security/certs"
	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// Identity is who a client is and whom it trusts. The zero value is nobody in
// particular, over plain TCP.
type Identity struct {
	// NKeyFile holds the seed of an nkey, CredsFile NATS credentials (a JWT
	// and its seed): at most one of them. Only their owner may read them.
	NKeyFile, CredsFile string
	// AgentNKeyFile, if set, replaces NKeyFile for an agent, which may share its machine with a coordinator.
	AgentNKeyFile string
	// Inbox begins the subjects that answers come to, where the permissions
	// name one; empty is _INBOX.<public key> for an nkey, else _INBOX.
	Inbox string
	// CAFile, CertFile and KeyFile are PEM files for TLS: whom to trust, and
	// the client's own certificate. They are read again for each connection.
	CAFile, CertFile, KeyFile string
}

// inboxOf is where the answers for one nkey come to: a place that no other
// credential may listen at.
func inboxOf(nkey string) string { return "_INBOX." + nkey }

// identity returns the options that show who the client is. It reads the seed
// once, for its public half; the connection reads it again whenever it signs.
func (i Identity) identity() ([]nats.Option, error) {
	var opts []nats.Option
	inbox := i.Inbox
	for _, path := range []string{i.NKeyFile, i.CredsFile} {
		if path == "" {
			continue
		}
		if err := secret.Private(path); err != nil {
			return nil, err
		}
	}
	switch {
	case i.NKeyFile != "":
		public, err := readPublicNKey(i.NKeyFile)
		if err != nil {
			return nil, err
		}
		opts = append(opts, nats.Nkey(public, signWith(i.NKeyFile)))
		inbox = cmp.Or(inbox, inboxOf(public))
	case i.CredsFile != "":
		opts = append(opts, nats.UserJWT(readJWTFrom(i.CredsFile), signWith(i.CredsFile)))
	}
	if inbox != "" {
		opts = append(opts, nats.CustomInboxPrefix(inbox))
	}
	if i.CAFile == "" && i.CertFile == "" {
		return opts, nil
	}
	files, err := certs.Files{CA: i.CAFile, Cert: i.CertFile, Key: i.KeyFile}.Watch(certs.Options{Uses: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	if err != nil {
		return nil, err
	}
	var certificate nats.TLSCertHandler
	if i.CertFile != "" {
		certificate = func() (tls.Certificate, error) { return files.Client().Certificates[0], nil }
	}
	authorities := func() (*x509.CertPool, error) { return files.Client().RootCAs, nil }
	return append(opts, nats.ClientTLSConfig(certificate, authorities)), nil
}

// readCredentials reads a seed or a creds file. The client library's own readers take only UTF-8 without a mark.
func readCredentials(path string) ([]byte, error) {
	text, err := secret.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return []byte(text.Reveal() + "\n"), nil // nkeys finds a block only if its last line is ended
}

func readJWTFrom(path string) nats.UserJWTHandler {
	return func() (string, error) {
		text, err := readCredentials(path)
		if err != nil {
			return "", err
		}
		return nkeys.ParseDecoratedJWT(text)
	}
}

func signWith(path string) nats.SignatureHandler {
	return func(nonce []byte) ([]byte, error) {
		text, err := readCredentials(path)
		if err != nil {
			return nil, err
		}
		key, err := nkeys.ParseDecoratedNKey(text)
		if err != nil {
			return nil, fmt.Errorf("read the seed in %s: %w", path, err)
		}
		defer key.Wipe()
		return key.Sign(nonce)
	}
}
