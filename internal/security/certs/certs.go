// Package certs owns the making of a fleet's own authority and of the
// certificates that it signs, and the reading of both into TLS settings. It
// refuses to be a public authority: what it makes is for the fleet's own ports
// (API, raft, queue), signed by one key that stays with the operator. Whoever has
// an authority already uses its files; nothing here is required.
//
// Start reading at NewAuthority, then Reloader.
package certs

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// backdate lets clocks that are a little behind accept a new certificate.
const backdate = time.Hour

// Authority is a certificate with its key, which signs other certificates.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewAuthority makes an authority that is good for a time.
func NewAuthority(name string, valid time.Duration) (*Authority, error) {
	return sign(&x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign}, valid, nil)
}

// sign makes a key and its certificate. Without an authority, the certificate signs itself.
func sign(template *x509.Certificate, valid time.Duration, by *Authority) (*Authority, error) {
	if valid <= 0 {
		return nil, fmt.Errorf("create a certificate: the validity period must be positive, not %s", valid)
	}
	template.NotBefore, template.NotAfter = time.Now().Add(-backdate), time.Now().Add(valid)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate a certificate's key: %w", err)
	}
	by = cmp.Or(by, &Authority{template, key})
	der, err := x509.CreateCertificate(rand.Reader, template, by.cert, key.Public(), by.key) // draws the serial number
	if err != nil {
		return nil, fmt.Errorf("create a certificate: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	return &Authority{cert, key}, err
}

// ReadAuthority reads what Write wrote. It refuses a key that others than its
// owner may read: whoever has it signs members of the fleet.
func ReadAuthority(certFile, keyFile string) (*Authority, error) {
	pair, err := Files{Cert: certFile, Key: keyFile}.pair()
	if err != nil {
		return nil, fmt.Errorf("read the certificate authority: %w", err)
	}
	key, ok := pair.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("read the certificate authority's key: it is a %T, not an ECDSA key", pair.PrivateKey)
	}
	return &Authority{pair.Leaf, key}, nil
}

// Write stores the authority's certificate, for all, and its key, for the owner.
func (a *Authority) Write(certFile, keyFile string) error {
	der, err := x509.MarshalPKCS8PrivateKey(a.key)
	if err != nil {
		return fmt.Errorf("encode a key: %w", err)
	}
	if err := writePEM(keyFile, "PRIVATE KEY", der, 0o600); err != nil {
		return err
	}
	return writePEM(certFile, "CERTIFICATE", a.cert.Raw, 0o644)
}

// Issue writes a certificate for hosts (names or addresses) and its key. It is
// good as a server and as a client, as raft's members need.
func (a *Authority) Issue(certFile, keyFile string, hosts []string, valid time.Duration) error {
	return a.issue(certFile, keyFile, hosts, valid, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
}

// IssueServer is Issue for what is a server alone, as the queue and the trace
// store are: whoever steals its key is no raft member, not even on its host.
func (a *Authority) IssueServer(certFile, keyFile string, hosts []string, valid time.Duration) error {
	return a.issue(certFile, keyFile, hosts, valid, x509.ExtKeyUsageServerAuth)
}

func (a *Authority) issue(certFile, keyFile string, hosts []string, valid time.Duration, usages ...x509.ExtKeyUsage) error {
	if len(hosts) == 0 {
		return errors.New("issue a certificate: name at least one host")
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: hosts[0]}, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: usages}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
			continue
		}
		template.DNSNames = append(template.DNSNames, host)
	}
	issued, err := sign(template, valid, a)
	if err != nil {
		return err
	}
	return issued.Write(certFile, keyFile)
}

// writePEM writes a new file, and makes its folder.
func writePEM(path, kind string, der []byte, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return secret.WriteNew(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), mode)
}
