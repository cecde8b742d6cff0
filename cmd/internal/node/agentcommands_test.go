package node

import (
	"path/filepath"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
)

func TestAgentCommands(t *testing.T) {
	here := t.TempDir()
	t.Chdir(here)
	fleet := &config.Fleet{Commands: config.Commands{"fold": {"python", "fold.py"}, "train": {"old"}}}
	f := AgentOptions{Config: "etc/fleet.yaml"}
	f.Commands = []string{"train=python  train.py --batch={batch}"}
	got, err := agentCommands(fleet, f)
	if err != nil || got["fold"].Dir != filepath.Join(here, "etc") || got["train"].Dir != here || got["train"].Words.String() != "python train.py --batch={batch}" {
		t.Errorf("%v, %v", got, err)
	}
	for _, bad := range []string{"python fold.py", "fold=", "fold=python 'a b'", "fold=python {seq-len}"} {
		if _, err := ParseCommands([]string{bad}); err == nil {
			t.Errorf("%s was taken", bad)
		}
	}
}
