package natsserver

import (
	"errors"
	"fmt"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/oomfleet/oomfleet/internal/security/certs"
)

// handshake is how long a client may take for TLS, in seconds.
const handshake = 5

// secure puts the users and the certificate of cfg into opts.
func secure(cfg Config, opts *server.Options) error {
	if cfg.CertFile != "" {
		pair, err := certs.ReadPair(cfg.CertFile, cfg.KeyFile)
		if err != nil {
			return fmt.Errorf("read the certificate: %w", err)
		}
		tls, err := server.GenTLSConfig(&server.TLSConfigOpts{})
		if err != nil {
			return fmt.Errorf("set up TLS: %w", err)
		}
		tls.Certificates = append(tls.Certificates, pair)
		if cfg.GetCertificate != nil {
			tls.Certificates, tls.GetCertificate = nil, cfg.GetCertificate
		}
		opts.TLS, opts.TLSConfig, opts.TLSTimeout = true, tls, handshake
	}
	if cfg.UsersFile == "" {
		return nil
	}
	named, err := server.ProcessConfigFile(cfg.UsersFile)
	if err != nil {
		return fmt.Errorf("read the users: %w", err)
	}
	if len(named.Nkeys)+len(named.Users) == 0 {
		return errors.New("read the users: the authorization block has no users, so anyone could connect")
	}
	opts.Nkeys, opts.Users = named.Nkeys, named.Users
	return nil
}
