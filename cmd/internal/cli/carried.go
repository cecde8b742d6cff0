package cli

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
)

// noServer asks no fleet, where a server is named.
const noServer = "none"

// Home is where a fleet of this machine answers; see client.
const Home = "127.0.0.1:7400"

// QuotaClient is Client, or with --server none a client of the built-in measurements. A fleet that cannot be reached
// stays an error.
func (a *App) QuotaClient() (*api.Client, error) {
	if !a.ChoosesBuiltIn() {
		return a.Client()
	}
	return a.BuiltInClient()
}

// BuiltInClient returns a client of the built-in measurements.
func (a *App) BuiltInClient() (*api.Client, error) {
	client, err := apiserver.BuiltInClient()
	if err != nil {
		return nil, err
	}
	return a.withTrustFlags(client), nil
}

// NamesServer reports whether a flag or the environment says whom to ask.
func (a *App) NamesServer() bool { return a.namedServer() != "" }

func (a *App) namedServer() string { return cmp.Or(a.Server, os.Getenv("OOMFLEET_SERVER")) }

// ChoosesBuiltIn reports whether QuotaClient asks the built-in measurements.
func (a *App) ChoosesBuiltIn() bool { return a.namedServer() == noServer && !a.Production }

// HasNoFleet reports whether the built-in measurements are all that there is to go by: they were chosen, or no fleet is
// named and none runs on this machine. Under --production they never are.
func (a *App) HasNoFleet(ctx context.Context) bool {
	if a.NamesServer() || a.Production {
		return a.ChoosesBuiltIn()
	}
	return nobodyAt(ctx, Home)
}

// nobodyAt is whether an address of this machine refuses connections, or loopback is down.
func nobodyAt(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}
	return IsNobodyThere(err)
}

// IsNobodyThere reports whether a connection failed for one of those reasons.
func IsNobodyThere(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ENETUNREACH)
}
