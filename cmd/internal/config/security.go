package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/validate"
)

// EnvQueueKeyFile names a file with the seed of this process's own queue user,
// in place of queue.nkey_file: for several parties on one machine.
const EnvQueueKeyFile = "OOMFLEET_QUEUE_NKEY_FILE"

// TLSFiles are PEM files: whom to trust, and who this machine is.
type TLSFiles struct {
	CAFile   string `yaml:"ca_file,omitempty"`
	CertFile string `yaml:"cert_file,omitempty"`
	KeyFile  string `yaml:"key_file,omitempty"`
}

// API says how the coordinators' API is guarded.
type API struct {
	// CAFile is the authority of the other coordinators, CertFile and KeyFile
	// are this one's; needed where the coordinators' api begins with https.
	TLSFiles `yaml:",inline"`
	// TokensFile holds the hashes of the tokens that may ask; empty lets
	// everybody.
	TokensFile string `yaml:"tokens_file,omitempty"`
}

// Identity are the files by which a process shows the queue who it is. The same
// paths on every machine may hold other seeds.
type Identity struct {
	// NKeyFile holds the seed of an nkey, CredsFile NATS credentials; at most
	// one of them.
	NKeyFile  string `yaml:"nkey_file,omitempty"`
	CredsFile string `yaml:"creds_file,omitempty"`
	// AgentNKeyFile replaces NKeyFile for agents, so that one machine can have both keys.
	AgentNKeyFile string `yaml:"agent_nkey_file,omitempty"`
	// Inbox begins the subjects for answers, where credentials name one.
	Inbox string `yaml:"inbox,omitempty"`
}

// SeedFile is the seed's file: the environment's where it names one.
func (i Identity) SeedFile() string { return cmp.Or(os.Getenv(EnvQueueKeyFile), i.NKeyFile) }

// AgentSeedFile is SeedFile for an agent.
func (i Identity) AgentSeedFile() string {
	return cmp.Or(os.Getenv(EnvQueueKeyFile), i.AgentNKeyFile, i.NKeyFile)
}

// checkGuards reports what is wrong with the files that guard the fleet.
func (f *Fleet) checkGuards(errs *validate.Problems) {
	for _, files := range []struct {
		name string
		TLSFiles
	}{{"queue", f.Queue.TLSFiles}, {"api", f.API.TLSFiles}, {"raft", f.Raft}} {
		errs.AddIf((files.CertFile == "") != (files.KeyFile == ""),
			"%s.cert_file and %s.key_file must be set together", files.name, files.name)
	}
	errs.AddIf(f.Raft != (TLSFiles{}) && (f.Raft.CAFile == "" || f.Raft.CertFile == ""),
		"raft needs ca_file, cert_file and key_file for mutual TLS")
	errs.AddIf(f.Queue.NKeyFile != "" && f.Queue.CredsFile != "", "queue has both nkey_file and creds_file: keep one")
	errs.AddIf(f.Queue.AgentNKeyFile != "" && f.Queue.NKeyFile == "",
		"queue.agent_nkey_file needs queue.nkey_file, which names the coordinators' key")
	for i, c := range f.Coordinators {
		errs.AddIf(strings.HasPrefix(c.API, "https://") && f.API.CertFile == "",
			"coordinators[%d].api is https: set api.cert_file and api.key_file", i)
		errs.AddIf(strings.HasPrefix(c.API, "http://") && f.API.CertFile != "",
			"coordinators[%d].api is http but api.cert_file is set: write https", i)
	}
}

// ErrExposed is returned for a fleet that others on its network could join.
var ErrExposed = errors.New("the configuration exposes the fleet to the network without TLS or authentication")

// Exposed reports, all at once, where the fleet leaves this machine and anybody
// on the way could read or write; nil when it does not, or when the file says
// insecure: true. It is asked when a coordinator or an agent starts.
func (f *Fleet) Exposed() error {
	return f.ExposedUnless("set insecure: true in the configuration")
}

// ExposedUnless is Exposed for a command that has its own way to accept the risk.
func (f *Fleet) ExposedUnless(accept string) error {
	if f.Insecure {
		return nil
	}
	var errs validate.Problems
	for _, c := range f.Coordinators {
		u, err := url.Parse(c.API)
		if err != nil || loopback(u.Host) {
			continue
		}
		errs.AddIf(u.Scheme != "https",
			"the API of coordinator %s is plain http: write https, with api.cert_file and api.key_file", c.ID)
		errs.AddIf(f.API.TokensFile == "", "the API of coordinator %s has no authentication: set api.tokens_file", c.ID)
	}
	for _, c := range f.Coordinators {
		errs.AddIf(!loopback(c.Raft) && f.Raft.CertFile == "",
			"raft of coordinator %s has no authentication: set raft.ca_file, raft.cert_file and raft.key_file", c.ID)
	}
	f.Queue.checkExposure(&errs)
	if u, err := url.Parse(f.Traces.URL); err == nil && f.Traces.URL != "" && u.Scheme != "https" && !loopback(u.Host) {
		errs.Add("the trace store is plain http: write https")
	}
	if u, err := url.Parse(f.Traces.PublicURL); err == nil && f.Traces.PublicURL != "" && u.Scheme != "https" && !loopback(u.Host) {
		errs.Add("traces.public_url is plain http, so download links could be intercepted: write https")
	}
	if len(errs) == 0 {
		return nil
	}
	return fmt.Errorf("%w (see docs/security.md; on a trusted private network you can %s):\n%w", ErrExposed, accept, errors.Join(errs...))
}

func (q Queue) checkExposure(errs *validate.Problems) {
	for _, one := range strings.Split(q.URL, ",") {
		u, err := url.Parse(strings.TrimSpace(one))
		if err != nil || loopback(u.Host) {
			continue
		}
		errs.AddIf(u.Scheme != "tls" && u.Scheme != "wss" && q.CAFile == "",
			"NATS at %s does not use TLS: write tls:// and set queue.ca_file", u.Host)
		errs.AddIf(q.SeedFile() == "" && q.CredsFile == "" && q.CertFile == "" && u.User == nil,
			"NATS at %s has no authentication: set queue.nkey_file or queue.creds_file", u.Host)
	}
}

// IsLoopback reports whether a server at host:port can be reached only from this machine.
func IsLoopback(hostPort string) bool { return loopback(hostPort) }

// loopback reports whether an address stays on this machine. A name other than
// localhost may be anywhere.
func loopback(hostPort string) bool {
	host, _, err := net.SplitHostPort(hostPort)
	if err != nil {
		host = hostPort
	}
	return host == "localhost" || net.ParseIP(strings.Trim(host, "[]")).IsLoopback()
}
