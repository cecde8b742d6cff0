package serve

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/cmd/internal/provision"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
	"github.com/oomfleet/oomfleet/internal/security/certs"
	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// execS3 replaces this process by the S3 server. It returns only with an error.
func execS3(args, env []string) error {
	path, err := provision.FindStore()
	if err != nil {
		return err
	}
	return fmt.Errorf("start %s: %w", path, syscall.Exec(path, append([]string{path}, args...), env))
}

// serverFlags are those of the two servers that a fleet can bring itself.
type serverFlags struct{ config, dir, listen, cert, key, ca string }

func (f *serverFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.config, "config", config.DefaultFile, "the fleet's configuration file")
	c.Flags().StringVar(&f.dir, "data-dir", "", "data folder (required)")
	c.Flags().StringVar(&f.listen, "listen", "", "host:port to listen on (default: from the URL in the configuration)")
	c.Flags().StringVar(&f.cert, "cert", "", "PEM file of the TLS certificate (default: api.cert_file)")
	c.Flags().StringVar(&f.key, "key", "", "PEM file of the TLS private key (default: api.key_file)")
	c.MarkFlagRequired("data-dir")
}

// service is what the configuration says of the queue or the store.
type service struct {
	key, url string // key is that of the URL
	secure   bool
	caFile   string // what its clients trust
}

// complete takes what no flag says from the configuration, and reads the certificate. That is nil without TLS.
func (f *serverFlags) complete(fleet *config.Fleet, s service, log *slog.Logger) (*certs.Reloader, error) {
	if f.listen == "" {
		u, err := url.Parse(s.url)
		if err != nil || u.Port() == "" || strings.Contains(s.url, ",") {
			return nil, exitcode.Usagef("%s in the configuration is not one URL with a port: correct it, or pass host:port with --listen", s.key)
		}
		f.listen = u.Host
	}
	if s.secure {
		f.cert, f.key = cmp.Or(f.cert, fleet.API.CertFile), cmp.Or(f.key, fleet.API.KeyFile)
	}
	switch {
	case f.cert == "" && s.secure:
		return nil, exitcode.Usagef("%s requires TLS: pass --cert and --key", s.key)
	case f.cert == "":
		return nil, nil
	}
	if _, err := os.Stat(s.caFile); err == nil { // only clients must have the file
		f.ca = s.caFile
	}
	certificate, err := certs.Files{CA: f.ca, Cert: f.cert, Key: f.key}.Watch(certs.Options{Host: node.HostOf(s.url), Log: log})
	if err != nil {
		return nil, exitcode.Usagef("%s requires TLS: %w; pass --cert and --key", s.key, err)
	}
	return certificate, nil
}

func (a *app) queueCommand() *cobra.Command {
	var f serverFlags
	var users string
	c := &cobra.Command{Use: "queue", Short: "Run a NATS server, for a fleet that has none", Args: cobra.NoArgs,
		Long: `Run one nats-server with JetStream at the configuration's queue.url. While it is down,
sweeps wait, but quota requests are still answered. Restart it after changing its
users. For high availability, run a NATS cluster and list its URLs in queue.url.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			fleet, err := cli.ReadProtected(f.config)
			if err != nil {
				return err
			}
			q := fleet.Queue
			certificate, err := f.complete(fleet, service{"queue.url", q.URL, q.CAFile != "" || strings.HasPrefix(q.URL, "tls://"), q.CAFile}, a.EventLog())
			if err != nil {
				return err
			}
			if users == "" && q.SeedFile() != "" {
				users = filepath.Join(filepath.Dir(f.config), provision.UsersFile)
			}
			cfg := natsserver.Config{Dir: f.dir, Addr: f.listen, UsersFile: users, CertFile: f.cert, KeyFile: f.key,
				Log: a.Logger(), Ready: func(address string) { a.process().LogStart("queue", "url", address, "data_dir", f.dir) }}
			if certificate != nil {
				cfg.GetCertificate = certificate.Server().GetCertificate
				go certificate.Run(cmd.Context(), nil) // ends with the process
			}
			return natsserver.Run(cmd.Context(), cfg)
		}}
	f.add(c)
	c.Flags().StringVar(&users, "users", "", "file with nats-server's authorization block (default: users.conf beside the configuration)")
	return c
}

func (a *app) storeCommand() *cobra.Command {
	var f serverFlags
	c := &cobra.Command{Use: "store", Short: "Run an S3 server, for a fleet that has none", Args: cobra.NoArgs,
		Long: `Run an S3 server (oomfleet-s3, which is versitygw serving a folder) at the
configuration's traces.url. The key in traces.keys_file may do everything. The one in
traces.agent_keys_file may store and read recordings, but not change or delete them.
A recording is on the disk before it counts as stored, but there is no second copy,
so prefer your own S3 service if you have one.`,
		RunE: func(*cobra.Command, []string) error {
			fleet, err := cli.ReadProtected(f.config)
			if err != nil {
				return err
			}
			t := fleet.Traces
			if t.Dir != "" {
				return exitcode.Usagef("this fleet keeps traces in the folder %s, and needs no S3 server", t.Dir)
			}
			if _, err := f.complete(fleet, service{"traces.url", t.URL, strings.HasPrefix(t.URL, "https://"), t.CAFile}, nil); err != nil {
				return err
			}
			access, key, err := t.Keys()
			if err != nil {
				return exitcode.WrongInput(err)
			}
			if access == "" {
				return exitcode.Usagef("the S3 server has no keys: set traces.keys_file, or $%s and $%s", config.EnvAccessKey, config.EnvSecretKey)
			}
			env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "OOMFLEET_S3_") })
			ofAgents, err := describeAgentsAccount(t, access, a.EventLog())
			if err != nil {
				return exitcode.WrongInput(err)
			}
			env = append(env, ofAgents...)
			return execS3([]string{"--dir", f.dir, "--addr", f.listen, "--region", t.Region, "--cert", f.cert, "--key", f.key, "--ca", f.ca, "--host", node.HostOf(t.URL)},
				append(env, config.EnvAccessKey+"="+access, config.EnvSecretKey+"="+key.Reveal()))
		}}
	f.add(c)
	return c
}

// describeAgentsAccount returns the variables that give the S3 server the agents' key, if they have one of their own.
func describeAgentsAccount(t config.Traces, coordinatorsAccess string, log *slog.Logger) ([]string, error) {
	if t.AgentKeysFile == "" {
		return nil, nil
	}
	line, err := secret.ReadFile(t.AgentKeysFile)
	if errors.Is(err, fs.ErrNotExist) {
		log.Warn("this machine lacks traces.agent_keys_file, so the store accepts only the coordinators' key",
			"file", t.AgentKeysFile)
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("traces.agent_keys_file: %w", err)
	}
	access, key, err := config.ParseKeys(t.AgentKeysFile, line.Reveal())
	if err != nil {
		return nil, fmt.Errorf("traces.agent_keys_file: %w", err)
	}
	if access == coordinatorsAccess {
		return nil, nil
	}
	const prefix = "OOMFLEET_S3_AGENT_"
	keys := []string{prefix + "ACCESS_KEY=" + access, prefix + "SECRET_KEY=" + key.Reveal()}
	return append(keys, prefix+"BUCKET="+t.Bucket), nil
}
