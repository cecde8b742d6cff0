package natsq_test

import (
	"os"
	"path/filepath"
	"testing"

	natsd "github.com/nats-io/nats-server/v2/server"

	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/test/queuetest"
	"github.com/oomfleet/oomfleet/proto"
)

// sitesServer starts a server as a site would configure its own: with our users, and some settings.
func sitesServer(t *testing.T, settings string, grants map[string]natsq.Grant) guardedServer {
	t.Helper()
	g, users := drawUsers(t, grants)
	file := filepath.Join(g.dir, "nats.conf")
	if err := os.WriteFile(file, []byte(settings+"\n"+natsq.Authorization(users)), 0o600); err != nil {
		t.Fatal(err)
	}
	options, err := natsd.ProcessConfigFile(file)
	if err != nil {
		t.Fatal(err)
	}
	options.Host = "127.0.0.1"
	options.Port = natsd.RANDOM_PORT
	options.JetStream = true
	options.StoreDir = t.TempDir()
	options.NoSigs = true
	options.NoLog = true

	s, err := natsd.NewServer(options)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.WaitForShutdown)
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(patience) {
		t.Fatal("not ready")
	}
	g.url = s.ClientURL()
	return g
}

func TestAnAgentAcknowledgesInTheSecondFormat(t *testing.T) {
	t.Parallel()
	const flag = "feature_flags { js_ack_fc_v2: true }"
	task := queuetest.NewTask("580.1", 1, 7)
	for name, c := range map[string]struct {
		settings string
		grant    natsq.Grant
	}{
		"one pool":              {flag, natsq.Grant{Pools: []proto.Pool{task.Pool()}}},
		"any pool, in a domain": {flag + "\njetstream { domain: site }", natsq.Grant{}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := within(t, patience)
			g := sitesServer(t, c.settings, map[string]natsq.Grant{"agent": c.grant})
			coordinator := open(t, g.as("coordinator"))
			if _, err := coordinator.Publish(ctx, []proto.Task{task}); err != nil {
				t.Fatal(err)
			}

			d, err := open(t, g.as("agent")).Next(ctx, task.Pool())
			if err != nil {
				t.Fatal(err)
			}
			if err := d.Extend(ctx); err != nil {
				t.Fatal(err)
			}
			if err := d.Ack(ctx); err != nil {
				t.Fatal(err)
			}
			if left, err := coordinator.Waiting(ctx); err != nil || len(left) != 0 {
				t.Errorf("%v is left, %v", left, err)
			}
		})
	}
}
