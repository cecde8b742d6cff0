// Package provision owns the first files of a fleet: its configuration, an
// authority, certificates, queue users, store keys and an admin token, sorted into
// one folder for each machine. `fleetctl config init` is it. It refuses to replace
// a file, and to write a fleet that would not start for lack of protection.
//
// Start reading at Plan, then Plan.Write.
package provision

import (
	"errors"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/validate"
)

// The ports of a new fleet. Coordinators on one machine count up from theirs.
const (
	queuePort = 4222
	storePort = 7070
	raftPort  = 7300
	apiPort   = 7400
)

// UsersFile holds the queue's users, beside the configuration of the machine that
// runs the queue.
const UsersFile = "users.conf"

// The NATS keys have different names, so a server with a GPU can hold its own folder's files and the agents'.
const (
	coordinatorKeyFile = "queue.nk"
	agentKeyFile       = "agent.nk"
)

// Plan says which fleet to write.
type Plan struct {
	// Dir is the absolute path of the folder to write; it must be new or empty.
	Dir string
	// Hosts are the coordinators' machines. None is three coordinators on this
	// machine, with keys and data in Dir.
	Hosts []string
	// Queue is the comma-separated URLs of NATS servers; empty is `fleetctl queue` on the first host.
	Queue string
	// Traces is the URL of an S3 service, or a shared folder; empty is
	// `fleetctl store` on the first host.
	Traces string
	// Bucket is the S3 bucket.
	Bucket string
	Services
	// Insecure allows a NATS or S3 without TLS or login.
	Insecure bool
	// Simulated are the drivers that simulated agents may present.
	Simulated []config.SimulatedDriver
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`)

// Validate returns every problem of the hosts, or else of the fleet that they make.
func (p Plan) Validate() error {
	errs := validate.Problems{p.checkServices()}
	for i, host := range p.Hosts {
		if ip := net.ParseIP(host); ip == nil && !hostName.MatchString(host) || ip.IsUnspecified() {
			errs.Add("host %q must be a reachable host name or IP address without a port, like host-a.example", host)
		}
		errs.AddIf(slices.Contains(p.Hosts[:i], host),
			"host %q is listed twice: each coordinator needs a machine of its own", host)
	}
	errs.AddIf(len(p.Hosts) > 7,
		"%d hosts: name only the coordinators' machines, usually three; agents need no entry", len(p.Hosts))
	errs.AddIf(len(p.Hosts) == 4 || len(p.Hosts) == 6,
		"%d hosts: configure one or three, or five (an even number survives no more failures)", len(p.Hosts))
	for server := range strings.SplitSeq(p.Queue, ",") {
		errs.AddIf(p.Queue != "" && !strings.Contains(server, "://"),
			"the NATS address %q is not a URL like tls://nats.example:4222", server)
	}
	errs.AddIf(p.Traces != "" && !filepath.IsAbs(p.Traces) && !strings.HasPrefix(p.Traces, "https://") && !strings.HasPrefix(p.Traces, "http://"),
		"the trace store %q is neither a URL like https://s3.example nor the absolute path of a folder", p.Traces)
	if err := errors.Join(errs...); err != nil {
		return err
	}
	fleet := p.Fleet()
	return errors.Join(fleet.Validate(), fleet.ExposedUnless("add --insecure"))
}

func (p Plan) local() bool { return len(p.Hosts) == 0 }

// Fleet is the configuration, the same for every machine.
func (p Plan) Fleet() *config.Fleet {
	hosts, etc, data, step := p.Hosts, filepath.Dir(config.DefaultFile), "/var/lib/oomfleet", 0
	if p.local() {
		hosts, etc, data, step = slices.Repeat([]string{"127.0.0.1"}, 3), p.Dir, filepath.Join(p.Dir, "data"), 1
	}
	in := func(name string) string { return filepath.Join(etc, name) }
	copyOf := func(given, name string) string {
		if given == "" {
			return ""
		}
		return in(name)
	}
	at := func(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
	own := config.TLSFiles{CAFile: in("ca.pem"), CertFile: in("host.pem"), KeyFile: in("host.key")}
	f := &config.Fleet{APIVersion: config.APIVersion, Simulated: p.Simulated, Raft: own, API: config.API{TLSFiles: own, TokensFile: in("tokens")},
		Queue: config.Queue{URL: p.Queue, Replicas: p.Replicas}, Insecure: p.Insecure}
	f.Queue.CAFile, f.Queue.CredsFile = copyOf(p.QueueCA, queueCAFile), copyOf(p.QueueCreds, queueCredsFile)
	if p.UsesNKeys() {
		f.Queue.NKeyFile = in(coordinatorKeyFile)
	}
	if p.UsesNKeys() && !p.local() {
		f.Queue.AgentNKeyFile = in(agentKeyFile)
	}
	f.Cluster.Heartbeat = time.Second // a busy machine stalls for longer than the default
	if p.Queue == "" {
		f.Queue.URL, f.Queue.CAFile = "tls://"+at(hosts[0], queuePort), own.CAFile
	}
	switch {
	case p.Traces == "":
		f.Traces = config.Traces{URL: "https://" + at(hosts[0], storePort), Bucket: p.Bucket, Region: "us-east-1", CAFile: own.CAFile, KeysFile: in(s3KeysFile)}
		if !p.local() {
			f.Traces.AgentKeysFile = in(agentKeysFile)
		}
	case filepath.IsAbs(p.Traces):
		f.Traces.Dir = p.Traces
	default:
		f.Traces = config.Traces{URL: p.Traces, Bucket: p.Bucket, Region: p.Region, Role: p.Role, Checksum: p.Checksum,
			CAFile: copyOf(p.TracesCA, tracesCAFile), KeysFile: copyOf(p.TracesKeys, s3KeysFile)}
		f.Traces.AgentKeysFile = copyOf(p.AgentKeys, agentKeysFile)
	}
	for i, host := range hosts {
		id := string(rune('a' + i))
		f.Coordinators = append(f.Coordinators, config.Coordinator{ID: id, Raft: at(host, raftPort+i*step), API: "https://" + at(host, apiPort+i*step),
			DataDir: filepath.Join(data, "coordinator-"+id)})
	}
	return f
}

// Machine is a folder that Write fills for /etc/oomfleet of a machine.
type Machine struct {
	Folder string `json:"folder"`
	// Host is a coordinator's; empty for the folder that all agents get.
	Host string `json:"host,omitempty"`
}

// Machines are the coordinators' machines in order, then the agents'.
func (p Plan) Machines() []Machine {
	if p.local() {
		return []Machine{{Folder: p.Dir, Host: "127.0.0.1"}}
	}
	var all []Machine
	for i, c := range p.Fleet().Coordinators {
		all = append(all, Machine{Folder: filepath.Join(p.Dir, c.ID), Host: p.Hosts[i]})
	}
	return append(all, Machine{Folder: filepath.Join(p.Dir, "agent")})
}

// Admin is the path of a file that stays with the operator: ca.pem, ca.key, token,
// and env, which a shell reads to become a client.
func (p Plan) Admin(name string) string { return filepath.Join(p.Dir, "admin", name) }
