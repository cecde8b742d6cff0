//go:build long

package devfleet

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/freeport"
)

// TestInstallPage gives the rehearsal of docs/install.md to bash as it stands. Only
// the ports that `config init` wrote are changed, to free ones.
func TestInstallPage(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/install.md")
	if err != nil {
		t.Fatal(err)
	}
	var blocks []string
	for _, m := range regexp.MustCompile("(?s)```bash\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		blocks = append(blocks, m[1])
	}
	for _, port := range strings.Fields("4222 7070 7300 7301 7302 7400 7401 7402") {
		free, err := freeport.Address()
		if err != nil {
			t.Fatal(err)
		}
		blocks[0] += "sed -i s/127.0.0.1:" + port + "/" + free + "/ fleet.yaml admin/env\n"
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	program := binary(t)
	client, err := filepath.Abs("../../../deploy/python")
	if err != nil {
		t.Fatal(err)
	}
	blocks = append(blocks, "kill $(cat *.pid); wait\n")
	shell := exec.CommandContext(ctx, "bash", "-ec", "trap 'tail -n 100 *.log' EXIT\n"+strings.Join(blocks, ""))
	shell.Dir, shell.Env = t.TempDir(), append(os.Environ(), "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"))
	shell.Env = append(shell.Env, "PYTHONPATH="+client, "PYTHONDONTWRITEBYTECODE=1")
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	out, err := shell.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		if shell.Process != nil {
			shell.Cancel()
		}
		t.Fatal(err)
	}
	gone(t, program)
	for _, want := range []string{"not started; can run here", "20 of 20", "role=queue", "role=store version=", "role=coordinator", "role=agent", "leader elected", "members of the cluster"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("nothing says %q", want)
		}
	}
	if !regexp.MustCompile(`revision [1-9]\d* reserves \d{11} bytes`).Match(out) {
		t.Error("the tool has not printed its reserve")
	}
}
