package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
)

func TestAgentsFollowTheCommandsOfTheirConfiguration(t *testing.T) {
	const head = `apiVersion: oomfleet/v1
queue: {url: "nats://127.0.0.1:4222"}
traces: {dir: /traces}
coordinators: [{id: a, raft: "127.0.0.1:7401", api: "http://127.0.0.1:7400", data_dir: /data}]
`
	options := AgentOptions{Config: filepath.Join(t.TempDir(), "fleet.yaml"), Commands: []string{"own=python own.py"}}
	jobs, err := newJobsFile(&config.Fleet{}, options, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	write := func(text string, looks int) {
		t.Helper()
		if err := os.WriteFile(options.Config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for range looks {
			jobs.look()
		}
	}
	expect := func(when, fold, refusal string) {
		t.Helper()
		got := jobs.Current()
		isRefusalRight := (got.Refusal == "") == (refusal == "") && strings.Contains(got.Refusal, refusal)
		if got.Commands["fold"].Words.String() != fold || got.Commands["own"].Words == nil || !isRefusalRight {
			t.Errorf("%s: got %+v, want %q and the refusal %q", when, got, fold, refusal)
		}
	}

	write(head+"commands: {fold: [python, a.py]}\nfiles: {fold: {watch: [./conf]}}", 2)
	expect("added", "python a.py", "")
	if watched := jobs.Current().Files["fold"].Watch; len(watched) != 1 || watched[0] != "conf" {
		t.Errorf("it watches %q", watched)
	}

	write(head, 1)
	expect("half written", "python a.py", "")
	write(head+"commands: {fold: python b.py}", 2)
	expect("broken", "python a.py", "commands.fold")

	if err := os.Remove(options.Config); err != nil {
		t.Fatal(err)
	}
	jobs.look()
	jobs.look()
	expect("gone", "python a.py", "no such file")

	write(head+"commands: {fold: [python, b.py]}", 2)
	expect("mended", "python b.py", "")
	write(head, 2)
	expect("removed", "", "")
}

func TestAVirtualAgentWithoutASandboxRunsNoSharedCommand(t *testing.T) {
	fleet := &config.Fleet{Commands: config.Commands{"fold": {"python", "fold.py"}}}
	options := AgentOptions{NoSandbox: true, Commands: []string{"own=python own.py"}}
	if got, err := agentCommands(fleet, options); err != nil || len(got) != 2 {
		t.Errorf("an agent of a real GPU must run both: %v, %v", got, err)
	}

	options.Virtual.Name = "RTX 5090"
	got, err := agentCommands(fleet, options)
	if err != nil || len(got) != 1 || got["own"].Words == nil {
		t.Errorf("%v, %v", got, err)
	}
}
