package certs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"
)

// pollInterval is how often Run looks at the files.
const pollInterval = 2 * time.Second

// Options say what a Reloader's files are for.
type Options struct {
	// Host is the name under which clients reach the server; empty if it is not known.
	Host string
	// Uses are those that a new certificate must keep; none means that of a server.
	Uses []x509.ExtKeyUsage
	// SystemRoots trusts the system's authorities as well as CA.
	SystemRoots bool
	// Log is told of each replacement, and once of each refusal. It may be nil.
	Log *slog.Logger
}

// Reloader follows a party's files, so that they can be replaced without a restart. It
// keeps the previous ones while the new ones are unreadable, do not belong together, or
// fail a check that the previous ones passed. It is safe for concurrent use.
type Reloader struct {
	files   Files
	options Options

	mu      sync.Mutex // guards the rest
	inUse   *loaded
	refusal error // why the files on disk are not in use
}

// loaded is one version of the files. It never changes.
type loaded struct {
	content []byte
	// config has the certificate and the authorities, as a client needs them.
	config *tls.Config
	chain  []*x509.Certificate
	// checks has the result of each check, in a fixed order.
	checks []error
}

// Watch reads the files. CA may be empty, and so may both Cert and Key.
func (f Files) Watch(options Options) (*Reloader, error) {
	options.Log = cmp.Or(options.Log, slog.New(slog.DiscardHandler))
	if len(options.Uses) == 0 {
		options.Uses = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	}
	r := &Reloader{files: f, options: options}
	var err error
	if r.inUse, err = r.load(r.readAll()); err != nil {
		return nil, err
	}
	return r, nil
}

// Server returns settings that always show the current certificate, and ask clients for none.
func (r *Reloader) Server() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		if shown := r.Client().Certificates; len(shown) > 0 {
			return &shown[0], nil
		}
		return nil, errors.New("the server has no certificate")
	}}
}

// Client returns the current settings of a client, which the caller must not change.
// The pointer stays the same until the files are replaced.
func (r *Reloader) Client() *tls.Config {
	inUse, _ := r.refresh()
	return inUse.config
}

// Mutual returns the current settings for both ends of a connection on which each shows a certificate of CA.
func (r *Reloader) Mutual() *tls.Config {
	cfg := r.Client().Clone()
	cfg.MinVersion, cfg.ClientCAs, cfg.ClientAuth = tls.VersionTLS13, cfg.RootCAs, tls.RequireAndVerifyClientCert
	return cfg
}

// Status returns the certificate in use followed by the authorities above it, and why
// the files on disk were refused, if they were.
func (r *Reloader) Status() (chain []*x509.Certificate, refusal error) {
	inUse, refusal := r.refresh()
	return inUse.chain, refusal
}

// Run looks at the files until ctx ends, so that an idle process reports a change too.
// It calls changed, which may be nil, after each replacement.
func (r *Reloader) Run(ctx context.Context, changed func()) {
	last := r.Client()
	for tick := time.Tick(pollInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if now := r.Client(); now != last && changed != nil {
			last = now
			changed()
		}
	}
}

// refresh compares contents, because copying tools and mounted secrets make times unreliable.
func (r *Reloader) refresh() (*loaded, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	content := r.readAll()
	if bytes.Equal(content, r.inUse.content) {
		r.refusal = nil
		return r.inUse, nil
	}
	next, err := r.load(content)
	for i := 0; err == nil && i < len(next.checks); i++ {
		if r.inUse.checks[i] == nil && next.checks[i] != nil {
			err = fmt.Errorf("%s: %w", r.files.Cert, next.checks[i])
		}
	}
	if err != nil {
		if r.refusal == nil || r.refusal.Error() != err.Error() {
			r.options.Log.Error("cannot use the new certificate files; still using the previous ones", "error", err)
		}
		r.refusal = err
		return r.inUse, err
	}
	r.inUse, r.refusal = next, nil
	if len(next.chain) == 0 {
		r.options.Log.Info("certificate authority reloaded", "file", r.files.CA)
	} else {
		r.options.Log.Info("certificate reloaded", "file", r.files.Cert, "expires", next.chain[0].NotAfter)
	}
	return next, nil
}

// readAll returns the content of all files together. Errors are left to load.
func (r *Reloader) readAll() (content []byte) {
	for _, path := range []string{r.files.CA, r.files.Cert, r.files.Key} {
		if path != "" {
			text, _ := os.ReadFile(path)
			content = append(append(content, text...), 0)
		}
	}
	return content
}

// load reads the files. If they have changed since content was read, the next refresh loads them again.
func (r *Reloader) load(content []byte) (*loaded, error) {
	l := &loaded{content: content, config: &tls.Config{MinVersion: tls.VersionTLS12}}
	if r.files.CA != "" {
		pool := x509.NewCertPool()
		if r.options.SystemRoots {
			system, _ := x509.SystemCertPool() // nil on a machine without any
			pool = cmp.Or(system, pool)
		}
		text, err := r.files.addAuthorities(pool)
		if err != nil {
			return nil, err
		}
		if r.inUse != nil && bytes.Count(text, []byte("-----BEGIN ")) != bytes.Count(text, []byte("-----END ")) {
			return nil, fmt.Errorf("%s ends in the middle of a certificate", r.files.CA)
		}
		l.config.RootCAs = pool
	}
	if r.files.Cert == "" && r.files.Key == "" {
		return l, nil
	}
	pair, err := r.files.pair()
	if err != nil {
		return nil, err
	}
	l.config.Certificates = []tls.Certificate{pair}
	l.check(pair, r.options)
	return l, nil
}

// check notes the reasons for which others would refuse the certificate, and finds its chain.
func (l *loaded) check(pair tls.Certificate, options Options) {
	leaf := pair.Leaf
	l.chain = []*x509.Certificate{leaf}
	var outdated error
	if now := time.Now(); now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		outdated = fmt.Errorf("it is valid only from %s to %s", leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339))
	}
	l.checks = []error{outdated}
	if options.Host != "" {
		l.checks = append(l.checks, leaf.VerifyHostname(options.Host))
	}
	if l.config.RootCAs == nil {
		return
	}
	for _, usage := range options.Uses {
		chain, err := verify(pair, x509.VerifyOptions{Roots: l.config.RootCAs, KeyUsages: []x509.ExtKeyUsage{usage}})
		if err == nil {
			l.chain = chain
		}
		l.checks = append(l.checks, err)
	}
}
