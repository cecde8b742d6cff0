package devfleet

import (
	"os"
	"strings"
	"testing"
)

func TestCommandsInTheConfigurationOutlastARestart(t *testing.T) {
	const head = `apiVersion: oomfleet/v1
queue: {url: "nats://127.0.0.1:4222"}
traces: {dir: /traces}
coordinators: [{id: a, raft: "127.0.0.1:7401", api: "http://127.0.0.1:7400", data_dir: /data}]
`
	f := &Fleet{dir: t.TempDir()}
	startWith := func(text string) error {
		if err := os.WriteFile(f.ConfigFile(), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return f.keepJobs()
	}

	if err := startWith(head + "commands: {fold: [python, fold.py]}"); err != nil || f.conf.Commands["fold"] == nil {
		t.Errorf("got %v, %v", f.conf.Commands, err)
	}
	if err := startWith(head + "commands: {fold: ["); err == nil || !strings.Contains(err.Error(), "correct that") {
		t.Errorf("a broken file with commands would be overwritten: %v", err)
	}
}
