package apiserver_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

// rotation is a coordinator with TLS and tokens, and the two files of a tool that asks it.
type rotation struct {
	*testing.T
	keys              keyring
	server            *httptest.Server
	served            certs.Files
	tokenFile, caFile string
}

func newRotation(t *testing.T) *rotation {
	dir := t.TempDir()
	r := &rotation{T: t, keys: newKeyring(t), tokenFile: filepath.Join(dir, "token"), caFile: filepath.Join(dir, "ca")}
	r.served = certs.Files{Cert: filepath.Join(dir, "host.pem"), Key: filepath.Join(dir, "host.key")}
	r.write(r.tokenFile, r.keys.read.Reveal())
	r.replaceAuthority()
	certificate, err := r.served.Watch(certs.Options{})
	r.must(err)
	r.server = newCluster(t).guarded("n1", r.keys, new(syncBuffer), func(h http.Handler) *httptest.Server {
		server := httptest.NewUnstartedServer(h)
		server.TLS = certificate.Server()
		server.Config.SetKeepAlivesEnabled(false) // so that each question checks the certificate
		server.StartTLS()
		return server
	}, api.Access{})
	return r
}

// url has a host name, for which the server shows its current certificate and not httptest's own.
func (r *rotation) url() string { return strings.Replace(r.server.URL, "127.0.0.1", "localhost", 1) }

func (r *rotation) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rotation) write(path, text string) { r.must(os.WriteFile(path, []byte(text), 0o600)) }

// replaceAuthority gives the coordinator a certificate of a new authority, and the tool only that authority.
func (r *rotation) replaceAuthority() {
	authority, err := certs.NewAuthority("test", time.Hour)
	r.must(err)
	dir := r.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	r.must(authority.Write(in("ca.pem"), in("ca.key")))
	r.must(authority.Issue(in("host.pem"), in("host.key"), []string{"localhost"}, time.Hour))
	r.must(os.Rename(in("ca.pem"), r.caFile))
	r.must(os.Rename(in("host.pem"), r.served.Cert))
	r.must(os.Rename(in("host.key"), r.served.Key))
}

// replaceToken gives the tool a new token, and revokes all others.
func (r *rotation) replaceToken(name string) {
	token, holder, err := apiserver.NewToken(name, apiserver.RoleRead, time.Time{})
	r.must(err)
	r.keys.store(r.T, holder.Line())
	r.write(r.tokenFile, token.Reveal())
}

// Each of these makes one client, and returns a function that asks it a question.

func (r *rotation) startPython() func() error {
	cmd := python(r.T, "-c", pythonDriver)
	in, err := cmd.StdinPipe()
	r.must(err)
	out, err := cmd.StdoutPipe()
	r.must(err)
	r.must(cmd.Start())
	r.Cleanup(func() { cmd.Wait() }) //nolint:errcheck // the test is over
	calls := json.NewEncoder(in)
	answers := json.NewDecoder(out)
	r.must(answers.Decode(new(pyAnswer)))
	r.must(calls.Encode(with("servers", r.url(), "token_file", r.tokenFile, "ca_file", r.caFile)))
	return func() error {
		var answer pyAnswer
		r.must(calls.Encode(pyCall{"sweeps", with()}))
		r.must(answers.Decode(&answer))
		if answer.Refused != nil {
			return fmt.Errorf("%+v", *answer.Refused)
		}
		return nil
	}
}

func (r *rotation) startFormulaClient() func() error {
	r.Setenv("OOMFLEET_TOKEN", "")
	r.Setenv("OOMFLEET_TOKEN_FILE", r.tokenFile)
	r.Setenv("OOMFLEET_CA", r.caFile)
	client := formula.Client{Servers: r.url()}
	return func() error {
		_, err := client.Fetch(r.Context(), formula.Query{})
		if errors.Is(err, formula.ErrNotFound) { // the coordinator's answer, since it has no sweeps
			return nil
		}
		return err
	}
}

func (r *rotation) startAPIClient() func() error {
	token, err := api.WatchToken(r.tokenFile, nil)
	r.must(err)
	trusted, err := certs.Files{CA: r.caFile}.Watch(certs.Options{})
	r.must(err)
	client, err := api.NewClient(r.url())
	r.must(err)
	client, err = client.With(api.Access{CurrentToken: token, CurrentTLS: trusted})
	r.must(err)
	return func() error {
		_, err := client.Sweeps(r.Context())
		return err
	}
}

func TestRunningClientsFollowTheirFiles(t *testing.T) {
	r := newRotation(t)
	clients := map[string]func() error{
		"Python": r.startPython(), "formula": r.startFormulaClient(), "api": r.startAPIClient(),
	}
	askAll := func(when string) {
		for name, ask := range clients {
			if err := ask(); err != nil {
				t.Errorf("%s client, %s: %v", name, when, err)
			}
		}
	}
	askAll("at first")
	r.replaceToken("second")
	askAll("with a new token")
	r.replaceAuthority()
	askAll("with a new authority")

	delete(clients, "formula") // it keeps nothing between two questions
	r.write(r.tokenFile, "")
	r.write(r.caFile, "-----BEGIN CERTIFICATE-----\nMIIB")
	askAll("while both files are being written")
	r.must(errors.Join(os.Remove(r.tokenFile), os.Remove(r.caFile)))
	askAll("while both files are missing")
	r.replaceToken("the.third")
	r.replaceAuthority()
	askAll("when they are back")
}
