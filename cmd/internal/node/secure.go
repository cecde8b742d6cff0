package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

func CertFiles(f config.TLSFiles) certs.Files {
	return certs.Files{CA: f.CAFile, Cert: f.CertFile, Key: f.KeyFile}
}

// QueueConfig is how a process of the fleet reaches the queue.
func QueueConfig(q config.Queue, name string) natsq.Config {
	return natsq.Config{URL: q.URL, Name: name, Lease: q.Lease, Replicas: q.Replicas, Identity: natsq.Identity{NKeyFile: q.SeedFile(), AgentNKeyFile: q.AgentSeedFile(), CredsFile: q.CredsFile,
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
	case errors.Is(err, natsq.ErrNotCoordinator):
		what = "queue.nkey_file or queue.creds_file probably holds an agent's key: put the coordinator's back, and name the agent's in queue.agent_nkey_file"
	case errors.Is(err, natsq.ErrUntrusted):
		what = "set queue.ca_file to its certificate authority, and use a host in queue.url that the certificate lists"
	case natsq.Answered(err):
		what = "fleetctl help services lists the required NATS server and account settings"
	}
	return fmt.Errorf("connect to NATS: %w: %s", err, what)
}

// OpenTokens reads the API's token file. It returns nil if the fleet has none.
func OpenTokens(fleet *config.Fleet, log *slog.Logger) (*apiserver.Tokens, error) {
	if fleet.API.TokensFile == "" {
		return nil, nil
	}
	tokens, err := apiserver.OpenTokens(fleet.API.TokensFile, log)
	return tokens, exitcode.WrongInput(err)
}

// peerAccess is how a coordinator reaches the API of another.
func (c Certificates) peerAccess(insecure bool) api.Access {
	access := api.Access{Insecure: insecure}
	if c[useAPI] != nil {
		access.CurrentTLS = c[useAPI]
	}
	return access
}

// listenForAPI opens a coordinator's API port, with TLS if the API has a certificate.
func (c Certificates) listenForAPI(me config.Coordinator) (net.Listener, error) {
	address, err := url.Parse(me.API)
	if err != nil {
		return nil, fmt.Errorf("the API's address: %w", err)
	}
	listener, err := net.Listen("tcp", address.Host)
	if err != nil {
		return nil, fmt.Errorf("listen for the API: %w: stop the program that uses the address, or change api of coordinator %s in the configuration", err, me.ID)
	}
	if c[useAPI] == nil {
		return listener, nil
	}
	secure := c[useAPI].Server()
	secure.NextProtos = []string{"h2", "http/1.1"}
	return tls.NewListener(listener, secure), nil
}
