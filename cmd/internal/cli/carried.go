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
)

// noServer asks no fleet, where a server is named.
const noServer = "none"

// Home is where a fleet of this machine answers; see client.
const Home = "127.0.0.1:7400"

// QuotaClient asks the fleet that is named, or that of this machine. Where none is
// named and none runs here, what the program carries answers. A fleet that is named
// and cannot be reached stays an error, and so does any fleet under --production.
func (a *App) QuotaClient(ctx context.Context) (*api.Client, error) {
	if !a.UsesBuiltIn(ctx) {
		return a.Client()
	}
	return api.BuiltInClient()
}

// NamesServer reports whether a flag or the environment says whom to ask.
func (a *App) NamesServer() bool { return a.namedServer() != "" }

func (a *App) namedServer() string { return cmp.Or(a.Server, os.Getenv("OOMFLEET_SERVER")) }

// UsesBuiltIn reports whether QuotaClient asks the built-in measurements.
func (a *App) UsesBuiltIn(ctx context.Context) bool {
	if a.Production {
		return false
	}
	return a.namedServer() == noServer || !a.NamesServer() && nobodyAt(ctx, Home)
}

// nobodyAt is whether an address of this machine refuses connections, or loopback is down.
func nobodyAt(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ENETUNREACH)
}
