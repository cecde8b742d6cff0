package provision_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/provision"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

// TestEachMachineGetsItsOwn: the authority's key and the token reach no machine, a
// certificate is for its host alone, and a second run replaces nothing.
func TestEachMachineGetsItsOwn(t *testing.T) {
	p := provision.Plan{Dir: filepath.Join(t.TempDir(), "it's $here"), Hosts: []string{"one.example", "192.0.2.2", "2001:db8::3"}, Bucket: "oomfleet"}
	if err := p.Write(); err != nil {
		t.Fatal(err)
	}
	const coordinator = "ca.pem fleet.yaml host.key host.pem queue.nk s3.keys tokens"
	const first = "agent-s3.keys " + coordinator + " users.conf"
	for i, want := range []string{first, coordinator, coordinator, "agent-s3.keys agent.nk ca.pem fleet.yaml"} {
		m := p.Machines()[i]
		entries, err := os.ReadDir(m.Folder)
		var names []string
		for _, e := range entries {
			names = append(names, e.Name())
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s has %s, want %s (%v)", m.Folder, got, want, err)
		}
		if _, err := config.Read(m.Folder + "/fleet.yaml"); err != nil {
			t.Error(err)
		}
		files := certs.Files{CA: m.Folder + "/ca.pem", Cert: m.Folder + "/host.pem", Key: m.Folder + "/host.key"}
		for _, host := range p.Hosts {
			if _, err := files.Verify(host); (err == nil) != (host == m.Host) {
				t.Errorf("the certificate of %q for %s: %v", m.Host, host, err)
			}
		}
	}
	if got, err := exec.Command("sh", "-c", `. "$0"; printf %s "$OOMFLEET_TOKEN_FILE"`, p.Admin("env")).Output(); string(got) != p.Admin("token") {
		t.Errorf("a shell reads %q, %v", got, err)
	}
	if err := p.Write(); err == nil || !strings.Contains(err.Error(), "never replaced") {
		t.Errorf("a second time: %v", err)
	}
}

func TestBadPlansWriteNothing(t *testing.T) {
	for says, p := range map[string]provision.Plan{
		"configure one or three": {Hosts: []string{"a", "b"}},
		"4 hosts":                {Hosts: []string{"a", "b", "c", "d"}},
		"is listed twice":        {Hosts: []string{"a", "b", "a"}},
		"without a port":         {Hosts: []string{"a:7400"}},
		"reachable host name":    {Hosts: []string{"0.0.0.0"}},
		"is not a URL":           {Queue: "nats.example"},
		"does not use TLS":       {Queue: "nats://nats.example:4222"},
		"neither a URL":          {Traces: "s3://bucket"},
		"add --insecure":         {Traces: "http://s3.example"},
		"name them with --queue": {Services: provision.Services{Replicas: 3}},
		"no PEM certificate":     {Queue: "tls://nats.example", Services: provision.Services{QueueCA: "plan.go"}},
		"must hold one line":     {Traces: "https://s3.example", Services: provision.Services{TracesKeys: "plan.go"}},
	} {
		p.Dir, p.Bucket = filepath.Join(t.TempDir(), "new"), "oomfleet"
		if err := p.Write(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %q", err, says)
		}
		if _, err := os.Stat(p.Dir); err == nil {
			t.Errorf("%s: the folder was made", says)
		}
	}
}

func TestOwnServicesNeedNoEditing(t *testing.T) {
	other := provision.Plan{Dir: t.TempDir(), Bucket: "oomfleet"}
	if err := other.Write(); err != nil {
		t.Fatal(err)
	}
	ca, keys := other.Admin("ca.pem"), filepath.Join(other.Dir, "s3.keys")
	p := provision.Plan{Dir: t.TempDir(), Queue: "nats://n1:4222,nats://n2:4222", Traces: "http://s3.example", Bucket: "oomfleet", Insecure: true,
		Services: provision.Services{QueueCA: ca, QueueNoLogin: true, Replicas: 5, TracesCA: ca, TracesKeys: keys}}
	p.Checksum = "md5"
	if err := p.Write(); err != nil {
		t.Fatal(err)
	}
	f, err := config.Read(filepath.Join(p.Dir, "fleet.yaml"))
	if err != nil || f.Exposed() != nil || f.Queue.Replicas != 5 || f.Queue.NKeyFile != "" {
		t.Fatalf("%+v, %v", f, err)
	}
	if f.Traces.Checksum != "md5" {
		t.Errorf("the checksum is %q", f.Traces.Checksum)
	}
	for copied, given := range map[string]string{f.Queue.CAFile: ca, f.Traces.CAFile: ca, f.Traces.KeysFile: keys} {
		got, err := os.ReadFile(copied)
		if want, _ := os.ReadFile(given); err != nil || string(got) != string(want) || filepath.Dir(copied) != p.Dir {
			t.Errorf("%q is no copy of %s: %v", copied, given, err)
		}
	}
}
