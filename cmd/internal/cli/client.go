package cli

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/security/certs"
	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// Client returns a client for --server, $OOMFLEET_SERVER or this machine, with
// this user's access.
func (a *App) Client() (*api.Client, error) {
	if a.namedServer() == noServer && a.Production {
		return nil, exitcode.Usagef("--production needs a fleet, and never uses the built-in data (--server none): " +
			"name your fleet with --server")
	}
	if a.namedServer() == noServer {
		return nil, exitcode.Usagef("this command needs a fleet, because the built-in data (--server none) has " +
			"only quotas, and no formulas or sweeps: name your fleet with --server, start the demo with " +
			"fleetctl dev --submit esmfold-small --stay, or ask fleetctl quota recommend --server none for one size")
	}
	c, err := api.NewClient(cmp.Or(a.namedServer(), "http://"+Home))
	access, errAccess := a.access()
	if err := cmp.Or(err, errAccess); err != nil {
		return nil, exitcode.WrongInput(err)
	}
	c, err = c.With(access)
	if err != nil {
		return nil, exitcode.WrongInput(err)
	}
	var once sync.Once // a command may ask many times
	c.WarnOfOldAnswers(func(warning string) { once.Do(func() { a.Warn(warning) }) })
	return a.withTrustFlags(c), nil
}

// WithClient returns the RunE of a command that talks to a fleet.
func (a *App) WithClient(run func(ctx context.Context, client *api.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		client, err := a.Client()
		if err != nil {
			return err
		}
		return run(cmd.Context(), client, args)
	}
}

// HasCode reports whether a coordinator refused a request with one of the codes.
func HasCode[Code ~string](err error, codes ...Code) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && slices.Contains(codes, Code(p.Code))
}

// Explain turns an API error into the command's: a bad matrix shows every
// problem with its place, wrong questions exit with 2.
func (a *App) Explain(err error) error {
	var p *api.Problem
	if !errors.As(err, &p) {
		if hint := a.unreached(err); hint != "" {
			return fmt.Errorf("%w; %s", err, hint)
		}
		return err
	}
	if p.Code == api.CodeNotForProduction { // its reasons quote agents and matrices
		p.Message = OneLine(p.Message)
	}
	if api.IsNotForProduction(err) {
		return exitcode.WrongInput(err)
	}
	switch p.Code {
	case api.CodeBadMatrix:
		return exitcode.Usagef("%w\n%s", p, strings.TrimRight(p.Details.String(), "\n"))
	case api.CodeBadRequest, api.CodeNotFound, api.CodeNotCovered,
		api.CodeBadBackup, api.CodeNotEmpty, api.CodeNoToken, api.CodeBadToken, api.CodeStaleToken, api.CodeForbidden:
		return exitcode.WrongInput(err)
	case api.CodeNoLeader:
		return fmt.Errorf("%w; fleetctl cluster status shows which coordinators are unreachable", err)
	}
	return err
}

// unreached is what to do about a coordinator that could not be asked, empty where
// the error says enough.
func (a *App) unreached(err error) string {
	var invalid x509.CertificateInvalidError
	switch {
	case err == nil:
		return ""
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "its certificate is signed by an unknown certificate authority: pass the fleet's ca.pem with --ca or OOMFLEET_CA"
	case errors.As(err, new(x509.HostnameError)):
		return "its certificate is not valid for this host name: use a name that the certificate lists, or issue a new one with fleetctl secure certificate --host"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "its certificate is expired or not yet valid: renew its certificate, or correct this machine's clock"
	case errors.Is(err, http.ErrSchemeMismatch):
		return "it does not use TLS: write http:// in --server or OOMFLEET_SERVER"
	case strings.Contains(a.namedServer(), "http://") && strings.Contains(err.Error(), "400 Bad Request"):
		return "if the coordinator uses TLS, write https:// in --server or OOMFLEET_SERVER"
	case errors.Is(err, syscall.ECONNREFUSED) && !a.NamesServer():
		return "that is the default address: set your fleet's with --server or OOMFLEET_SERVER, or start a fleet with fleetctl dev"
	}
	return ""
}

// UntilLeader asks again while the coordinators choose a leader, as they do when
// one was lost, or handed over since it is asked to remove itself. So ask has to
// be one that is harmless twice: a submission or a repeat carries one key.
func UntilLeader[T any](ctx context.Context, ask func(context.Context) (T, error)) (out T, err error) {
	deadline := time.Now().Add(10 * time.Second)
	for range Poll(ctx, 250*time.Millisecond) {
		if out, err = ask(ctx); !HasCode(err, api.CodeNoLeader, api.CodeUncertain) || time.Now().After(deadline) {
			return out, err
		}
	}
	return out, ctx.Err()
}

// Poll repeats a loop's body with a pause in between, until ctx ends. The body runs at least once.
func Poll(ctx context.Context, pause time.Duration) func(body func() bool) {
	return func(body func() bool) {
		for body() {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
		}
	}
}

// ServerFlag adds --server to a command that talks to a fleet.
func (a *App) ServerFlag(c *cobra.Command) {
	c.PersistentFlags().StringVar(&a.Server, "server", "", "comma-separated coordinator URLs (default $OOMFLEET_SERVER, then http://127.0.0.1:7400)")
	c.PersistentFlags().StringVar(&a.tokenFile, "token-file", "", "file with the API token (default $OOMFLEET_TOKEN_FILE; or the token in $OOMFLEET_TOKEN)")
	c.PersistentFlags().StringVar(&a.ca, "ca", "", "PEM file of the certificate authority to trust for https (default $OOMFLEET_CA)")
	c.PersistentFlags().BoolVar(&a.insecure, "insecure", false, "allow sending the token to other machines without TLS")
}

// The environment variables of a client's access. A token has no flag: command
// lines are in the list of processes for all to read.
const (
	envToken     = "OOMFLEET_TOKEN"
	EnvTokenFile = "OOMFLEET_TOKEN_FILE"
	EnvCA        = "OOMFLEET_CA"
)

// access reads how this user shows who they are. It follows both files, since the webhook keeps its client for months.
func (a *App) access() (api.Access, error) {
	access := api.Access{Insecure: a.insecure, Token: secret.Of(os.Getenv(envToken))}
	path := a.tokenFile
	if path == "" && access.Token.Empty() {
		path = os.Getenv(EnvTokenFile)
	}
	if path != "" {
		var err error
		access.CurrentToken, err = api.WatchToken(path, a.Logger())
		if err != nil {
			return access, fmt.Errorf("load the API token: %w", err)
		}
	}
	ca := cmp.Or(a.ca, os.Getenv(EnvCA))
	if ca == "" {
		return access, nil
	}
	trusted, err := certs.Files{CA: ca}.Watch(certs.Options{Log: a.Logger()})
	if err != nil {
		return access, fmt.Errorf("load the certificate authority (--ca): %w", err)
	}
	access.TLS, access.CurrentTLS = trusted.Client(), trusted
	return access, nil
}
