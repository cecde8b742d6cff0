package natsq_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	natsd "github.com/nats-io/nats-server/v2/server"

	"github.com/oomfleet/oomfleet/internal/queue/natsq"
)

// configured is the URL of a server with an operator's configuration.
func configured(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "nats.conf")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	opts, err := natsd.ProcessConfigFile(file)
	if err != nil {
		t.Fatal(err)
	}
	opts.Host, opts.Port, opts.StoreDir, opts.NoSigs = "127.0.0.1", natsd.RANDOM_PORT, t.TempDir(), true
	s, err := natsd.NewServer(opts)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(patience) {
		t.Fatal("the server does not start")
	}
	return s.ClientURL()
}

// TestAccountLimits: a fleet starts within a shared server's limits, and names the
// one that it cannot keep to.
func TestAccountLimits(t *testing.T) {
	ctx := within(t, patience)
	account := func(limits string) string {
		return "\nno_auth_user: u\naccounts { fleet { users: [{user: u, password: p}], jetstream {" + limits + "} } }"
	}
	url := configured(t, `jetstream { limits { duplicate_window: "2m", max_ack_pending: 100 } }`+account("max_file: 64MB, max_streams: 3, max_ack_pending: 10"))
	if err := open(t, natsq.Config{URL: url}).Canary(ctx); err != nil {
		t.Error(err)
	}
	_, err := natsq.Open(ctx, natsq.Config{URL: configured(t, "jetstream {}"+account("max_bytes_required: true"))})
	if err == nil || !natsq.Answered(err) || !strings.Contains(err.Error(), "remove max_bytes_required from") {
		t.Errorf("an account that requires max_bytes: %v", err)
	}
}
