package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/security/certs"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

// The sections of the configuration that name certificate files.
const (
	useAPI    = "api"
	useRaft   = "raft"
	useQueue  = "queue"
	useTraces = "traces"
)

// Certificates are a process's certificate files, by the section of the configuration that names them.
type Certificates map[string]*certs.Reloader

// WatchCertificates reads the certificate files of a coordinator, or of an agent if me is nil. The
// clients of NATS and S3 follow their files by themselves; these are for the log and the health checks.
func WatchCertificates(fleet *config.Fleet, me *config.Coordinator, log *slog.Logger) (Certificates, error) {
	all := Certificates{}
	watch := func(use string, files certs.Files, options certs.Options) (err error) {
		if files == (certs.Files{}) {
			return nil
		}
		if log != nil {
			options.Log = log.With("use", use)
		}
		if all[use], err = files.Watch(options); err != nil {
			return fmt.Errorf("%s: %w", use, err)
		}
		return nil
	}
	err := errors.Join(watch(useQueue, CertFiles(fleet.Queue.TLSFiles), certs.Options{Uses: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}),
		watch(useTraces, certs.Files{CA: fleet.Traces.CAFile}, certs.Options{SystemRoots: true}))
	if me != nil {
		bothEnds := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
		err = errors.Join(err, watch(useRaft, CertFiles(fleet.Raft), certs.Options{Host: HostOf("//" + me.Raft), Uses: bothEnds}))
	}
	if me != nil && fleet.API.CertFile != "" {
		err = errors.Join(err, watch(useAPI, CertFiles(fleet.API.TLSFiles), certs.Options{Host: HostOf(me.API)}))
	}
	if err != nil {
		return nil, exitcode.WrongInput(err)
	}
	return all, nil
}

// HostOf returns the host of a URL, or "" if it has none.
func HostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// Run logs each change of the files until ctx ends.
func (c Certificates) Run(ctx context.Context) error {
	var running sync.WaitGroup
	for _, files := range c {
		running.Go(func() { files.Run(ctx, nil) })
	}
	running.Wait()
	<-ctx.Done()
	return nil
}

// RaftTLS returns the raft port's current settings, or nil if it has no TLS.
func (c Certificates) RaftTLS() *tls.Config {
	if c[useRaft] == nil {
		return nil
	}
	return c[useRaft].Mutual()
}

// PeerTLS returns the current settings for another coordinator's API, or nil if it has no TLS.
// A coordinator trusts the same authority as the API's clients, and without one what the system trusts.
func (c Certificates) PeerTLS() *tls.Config {
	if c[useAPI] == nil {
		return nil
	}
	return c[useAPI].Client()
}

// Metrics is for a process whose only health checks are those of its certificates.
func (c Certificates) Metrics(ctx context.Context, who string) prometheus.Collector {
	monitor := &health.Monitor{}
	monitor.Add(c.Check(who))
	return monitor.Metrics(ctx)
}
