package certs_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/security/certs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// overwrite writes the joined contents of some files to path.
func overwrite(t *testing.T, path string, sources ...string) {
	t.Helper()
	var all []byte
	for _, source := range sources {
		text, err := os.ReadFile(source)
		must(t, err)
		all = append(all, text...)
	}
	must(t, os.WriteFile(path, all, 0o600))
}

func install(t *testing.T, to, from certs.Files) {
	t.Helper()
	overwrite(t, to.Cert, from.Cert)
	overwrite(t, to.Key, from.Key)
}

var bothEnds = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}

// Public authorities no longer put client authentication into a server's certificate.
func TestServerTakesARenewalWithoutClientUse(t *testing.T) {
	dir := t.TempDir()
	a := authority(t, dir)
	f, renewed := issue(t, dir, "host", a), certs.Files{Cert: filepath.Join(dir, "new.pem"), Key: filepath.Join(dir, "new.key")}
	r, err := f.Watch(certs.Options{Host: "host.example"})
	must(t, err)
	before := r.Client()
	must(t, a.IssueServer(renewed.Cert, renewed.Key, []string{"host.example"}, time.Hour))
	install(t, f, renewed)
	if chain, refusal := r.Status(); refusal != nil || len(chain) != 2 || r.Client() == before {
		t.Errorf("a chain of %d certificates, refusal: %v", len(chain), refusal)
	}
}

func TestBrokenFilesLeaveThePreviousOnesInUse(t *testing.T) {
	dir, elsewhere := t.TempDir(), t.TempDir()
	a := authority(t, dir)
	good, stranger := issue(t, dir, "good", a), issue(t, elsewhere, "stranger", authority(t, elsewhere))
	signed := func(sign func(cert, key string, hosts []string, valid time.Duration) error, host string, valid time.Duration) certs.Files {
		f := certs.Files{Cert: filepath.Join(t.TempDir(), "c.pem"), Key: filepath.Join(t.TempDir(), "c.key")}
		must(t, sign(f.Cert, f.Key, []string{host}, valid))
		return f
	}
	for want, spoil := range map[string]func(certs.Files){
		"failed to find any PEM": func(f certs.Files) { must(t, os.Truncate(f.Cert, 100)) },
		"does not match":         func(f certs.Files) { overwrite(t, f.Cert, good.Cert) },
		"no such file":           func(f certs.Files) { must(t, os.Remove(f.Key)) },
		"valid only from":        func(f certs.Files) { install(t, f, signed(a.Issue, "host.example", time.Nanosecond)) },
		"not host.example":       func(f certs.Files) { install(t, f, signed(a.Issue, "other.example", time.Hour)) },
		"incompatible key usage": func(f certs.Files) { install(t, f, signed(a.IssueServer, "host.example", time.Hour)) },
		"unknown authority":      func(f certs.Files) { install(t, f, stranger) },
		"signed by unknown":      func(f certs.Files) { overwrite(t, f.CA, stranger.CA) },
		"holds no certificate":   func(f certs.Files) { must(t, os.Truncate(f.CA, 0)) },
		"ends in the middle": func(f certs.Files) {
			overwrite(t, f.CA, good.CA, stranger.CA)
			must(t, os.Truncate(f.CA, 800))
		},
	} {
		t.Run(want, func(t *testing.T) {
			f := issue(t, t.TempDir(), "host", a)
			overwrite(t, f.CA, good.CA)
			var log bytes.Buffer
			r, err := f.Watch(certs.Options{Host: "host.example", Uses: bothEnds, Log: slog.New(slog.NewTextHandler(&log, nil))})
			must(t, err)
			before := r.Client()
			spoil(f)
			must(t, greet(t, r.Mutual(), r.Mutual()))
			if _, refusal := r.Status(); refusal == nil || !strings.Contains(refusal.Error(), want) || r.Client() != before {
				t.Errorf("refusal: %v", refusal)
			}
			if n := strings.Count(log.String(), "still using the previous"); n != 1 {
				t.Errorf("logged %d times:\n%s", n, &log)
			}
			overwrite(t, f.CA, good.CA)
			install(t, f, good)
			chain, refusal := r.Status()
			if refusal != nil || len(chain) != 2 || chain[0].Equal(before.Certificates[0].Leaf) || !strings.Contains(log.String(), "certificate reloaded") {
				t.Errorf("after the repair: %v\n%s", refusal, &log)
			}
		})
	}
}

func TestChangeOfAuthority(t *testing.T) {
	oldDir, newDir, dir := t.TempDir(), t.TempDir(), t.TempDir()
	old, next := issue(t, oldDir, "host", authority(t, oldDir)), issue(t, newDir, "host", authority(t, newDir))
	f := certs.Files{CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, "host.pem"), Key: filepath.Join(dir, "host.key")}
	overwrite(t, f.CA, old.CA)
	install(t, f, old)
	own, err := f.Watch(certs.Options{})
	must(t, err)
	trusted, err := certs.Files{CA: f.CA}.Watch(certs.Options{})
	must(t, err)
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Listener = tls.NewListener(server.Listener, own.Server())
	server.Start()
	defer server.Close()
	client := &http.Client{Transport: certs.NewTransport(&http.Transport{DisableKeepAlives: true}, trusted.Client)}
	serverIs := func(want certs.Files) {
		t.Helper()
		answer, err := client.Get("https://" + server.Listener.Addr().String())
		must(t, err)
		io.Copy(io.Discard, answer.Body)
		answer.Body.Close()
		pair, err := tls.LoadX509KeyPair(want.Cert, want.Key)
		must(t, err)
		if !answer.TLS.PeerCertificates[0].Equal(pair.Leaf) {
			t.Errorf("the server does not show %s", want.Cert)
		}
	}
	serverIs(old)
	overwrite(t, f.CA, old.CA, next.CA)
	serverIs(old)
	install(t, f, next)
	serverIs(next)
	overwrite(t, f.CA, next.CA)
	serverIs(next)
	retired, err := mutual(old)
	must(t, err)
	retired.RootCAs = trusted.Client().RootCAs
	if greet(t, own.Mutual(), retired) == nil {
		t.Error("the old authority is still trusted")
	}
}
