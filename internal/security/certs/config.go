package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/plaintext"
	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// Files are one party's PEM files. CA is whom it trusts, Cert and Key who it is.
type Files struct {
	CA, Cert, Key string
}

// Client returns the settings of a client that trusts what CA holds now; without a CA it
// trusts what the system does.
func (f Files) Client() (*tls.Config, error) {
	r, err := Files{CA: f.CA}.Watch(Options{})
	if err != nil {
		return nil, err
	}
	return r.Client(), nil
}

func (f Files) pair() (tls.Certificate, error) {
	if f.Cert == "" || f.Key == "" {
		return tls.Certificate{}, errors.New("a certificate needs cert_file and key_file")
	}
	if err := secret.Private(f.Key); err != nil {
		return tls.Certificate{}, err
	}
	cert, err := ReadPair(f.Cert, f.Key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("read certificate %s and key %s: %w", f.Cert, f.Key, err)
	}
	return cert, nil
}

// ReadPair is tls.LoadX509KeyPair for files in any usual encoding.
func ReadPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := plaintext.ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := plaintext.ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair([]byte(cert), []byte(key))
}

// addAuthorities adds the certificates in CA to a pool, and returns the file's text.
func (f Files) addAuthorities(pool *x509.CertPool) ([]byte, error) {
	text, err := plaintext.ReadFile(f.CA)
	if err != nil {
		return nil, fmt.Errorf("read the certificate authority: %w", err)
	}
	if !pool.AppendCertsFromPEM([]byte(text)) {
		return nil, fmt.Errorf("%s holds no certificate in PEM form", f.CA)
	}
	return []byte(text), nil
}

// Verify returns when Cert expires, or why a client that trusts CA would refuse it
// now as the certificate of host.
func (f Files) Verify(host string) (time.Time, error) {
	pair, err := f.pair()
	if err != nil {
		return time.Time{}, err
	}
	trust, err := f.Client()
	if err != nil {
		return time.Time{}, err
	}
	if _, err := verify(pair, x509.VerifyOptions{DNSName: host, Roots: trust.RootCAs}); err != nil {
		return time.Time{}, fmt.Errorf("%s: %w", f.Cert, err)
	}
	return pair.Leaf.NotAfter, nil
}

// verify returns the chain from a certificate to its root.
func verify(pair tls.Certificate, options x509.VerifyOptions) ([]*x509.Certificate, error) {
	options.Intermediates = x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
		options.Intermediates.AddCert(cert)
	}
	chains, err := pair.Leaf.Verify(options)
	return LongestLived(chains), err
}

// LongestLived returns the chain that stays valid longest. There are several while a bundle holds an authority and its renewal.
func LongestLived(chains [][]*x509.Certificate) []*x509.Certificate {
	if len(chains) == 0 {
		return nil
	}
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return a[len(a)-1].NotAfter.Compare(b[len(b)-1].NotAfter) })
}
