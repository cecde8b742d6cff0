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
	"github.com/oomfleet/oomfleet/internal/builtin"
)

// noServer asks no fleet, where a server is named.
const noServer = "none"

// Home is where a fleet of this machine answers; see client.
const Home = "127.0.0.1:7400"

// QuotaClient asks the fleet that is named, or that of this machine. Where none is
// named and none runs here, what the program carries answers. A fleet that is named
// and cannot be reached stays an error.
func (a *App) QuotaClient(ctx context.Context) (*api.Client, error) {
	named := cmp.Or(a.Server, os.Getenv("OOMFLEET_SERVER"))
	if named != noServer && (named != "" || !nobodyAt(ctx, Home)) {
		return a.Client()
	}
	return builtin.Client()
}

// nobodyAt is whether an address of this machine refuses connections.
func nobodyAt(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
