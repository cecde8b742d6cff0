package provision_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/provision"
)

func writeKeys(t *testing.T, keys string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, []byte(keys), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestGPUNodesGetOnlyTheirOwnS3Keys(t *testing.T) {
	const strong, weak = "coordinator:strong-secret\n", "agent:weak-secret\n"
	p := provision.Plan{Dir: t.TempDir(), Hosts: []string{"one.example"}, Traces: "https://s3.example", Bucket: "fleet"}
	p.AgentKeys = writeKeys(t, weak)
	if err := p.Write(); !strings.Contains(fmt.Sprint(err), "give --traces-keys-file") {
		t.Errorf("without the coordinators' keys: %v", err)
	}
	p.TracesKeys = writeKeys(t, strong)
	if err := p.Write(); err != nil {
		t.Fatal(err)
	}
	traces := p.Fleet().Traces
	reads := map[string]string{"a": traces.KeysFile, "agent": traces.ForAgent().KeysFile}
	if reads["a"] == reads["agent"] {
		t.Errorf("on a machine with both folders, one would overwrite the other's %s", reads["a"])
	}
	for folder, want := range map[string]string{"a": strong, "agent": weak} {
		files, _ := filepath.Glob(filepath.Join(p.Dir, folder, "*.keys"))
		got, err := os.ReadFile(filepath.Join(p.Dir, folder, filepath.Base(reads[folder])))
		if len(files) != 1 || string(got) != want {
			t.Errorf("%s has %v with %q (%v), want only %q", folder, files, got, err, want)
		}
	}
}

func TestAgentsMayNotGetTheCoordinatorsKey(t *testing.T) {
	p := provision.Plan{Dir: t.TempDir(), Hosts: []string{"one.example"}, Traces: "https://s3.example", Bucket: "fleet"}
	p.TracesKeys = writeKeys(t, "fleet:secret\n")
	const inUTF16 = "\xff\xfef\x00l\x00e\x00e\x00t\x00:\x00s\x00"
	for _, keys := range []string{" fleet:secret", "\ufefffleet:secret\r\n", inUTF16} {
		p.AgentKeys = writeKeys(t, keys)
		if err := p.Write(); !strings.Contains(fmt.Sprint(err), "the same access key") {
			t.Errorf("%q: got %v", keys, err)
		}
	}
}

func TestGPUNodesGetAKeyOfTheirOwnToTheBundledStore(t *testing.T) {
	p := provision.Plan{Dir: t.TempDir(), Hosts: []string{"one.example"}, Bucket: "fleet"}
	if err := p.Write(); err != nil {
		t.Fatal(err)
	}
	read := func(folder, path string) string {
		text, err := os.ReadFile(filepath.Join(p.Dir, folder, filepath.Base(path)))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	traces := p.Fleet().Traces
	weak := read("agent", traces.ForAgent().KeysFile)
	_, strongSecret, _ := strings.Cut(read("a", traces.KeysFile), ":")
	if strings.Contains(weak, strongSecret) || weak != read("a", traces.AgentKeysFile) {
		t.Error("the agents need a key of their own, which the store's machine knows")
	}
}
