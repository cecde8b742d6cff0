package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/cli/exitcode"
	"github.com/oomfleet/oomfleet/internal/fleet/certs"
	"github.com/oomfleet/oomfleet/internal/fleet/config"
	"github.com/oomfleet/oomfleet/queue"
	"github.com/oomfleet/oomfleet/queue/natsq"
)

func CertFiles(f config.TLSFiles) certs.Files {
	return certs.Files{CA: f.CAFile, Cert: f.CertFile, Key: f.KeyFile}
}

// QueueConfig is how a process of the fleet reaches the queue.
func QueueConfig(q config.Queue, name string) natsq.Config {
	return natsq.Config{URL: q.URL, Name: name, Lease: q.Lease, Replicas: q.Replicas, Identity: natsq.Identity{NKeyFile: q.SeedFile(), CredsFile: q.CredsFile,
		Inbox: q.Inbox, CAFile: q.CAFile, CertFile: q.CertFile, KeyFile: q.KeyFile}}
}

// QueueRefused says what to do about a queue that cannot be opened.
func QueueRefused(err error) error {
	what := "check the queue section of the configuration"
	switch {
	case errors.Is(err, queue.ErrNoLeader):
		what = "start the servers of the NATS cluster that are down, or wait for their election"
	case errors.Is(err, natsq.ErrNoAnswer):
		what = "start it, or correct queue.url in the configuration"
	case errors.Is(err, natsq.ErrCredentials):
		what = "queue.nkey_file or queue.creds_file must belong to a user of this NATS server; leave both out if it has no users (fleetctl help services)"
	case errors.Is(err, natsq.ErrUntrusted):
		what = "set queue.ca_file to its certificate authority, and use a host in queue.url that the certificate lists"
	case natsq.Answered(err):
		what = "fleetctl help services lists the required NATS server and account settings"
	}
	return fmt.Errorf("connect to NATS: %w: %s", err, what)
}

// APIGuards are the parts of a coordinator's API that keep strangers out.
type APIGuards struct {
	tokens *api.Tokens
	Peers  api.Access
	tls    *tls.Config // nil for plain http
}

// GuardAPI reads the API's guards. A follower trusts the same authority as the
// API's clients; without one, what the system trusts.
func (a *Process) GuardAPI(fleet *config.Fleet) (APIGuards, error) {
	g := APIGuards{Peers: api.Access{Insecure: fleet.Insecure}}
	files := CertFiles(fleet.API.TLSFiles)
	var err error
	if fleet.API.TokensFile != "" {
		if g.tokens, err = api.OpenTokens(fleet.API.TokensFile, a.Log.With("component", "api")); err != nil {
			return g, exitcode.WrongInput(err)
		}
	}
	if files.Cert == "" {
		return g, nil
	}
	if g.Peers.TLS, err = files.Client(); err != nil {
		return g, exitcode.WrongInput(fmt.Errorf("api: %w", err))
	}
	files.CA = "" // clients show a token, not a certificate
	if g.tls, err = files.Server(); err != nil {
		return g, exitcode.WrongInput(fmt.Errorf("api: %w", err))
	}
	return g, nil
}

// wrap makes a listener speak TLS if the API does.
func (g APIGuards) wrap(l net.Listener) net.Listener {
	if g.tls == nil {
		return l
	}
	secure := g.tls.Clone()
	secure.NextProtos = []string{"h2", "http/1.1"}
	return tls.NewListener(l, secure)
}

// RaftTLS is the raft port's mutual TLS; nil where the configuration has none.
func RaftTLS(fleet *config.Fleet) (*tls.Config, error) {
	if fleet.Raft == (config.TLSFiles{}) {
		return nil, nil
	}
	cfg, err := CertFiles(fleet.Raft).Mutual()
	if err != nil {
		return nil, exitcode.WrongInput(fmt.Errorf("raft: %w", err))
	}
	return cfg, nil
}
