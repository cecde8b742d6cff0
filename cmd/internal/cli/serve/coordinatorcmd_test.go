package serve

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

func TestOnlyARemovedCoordinatorStaysDownUnderSystemd(t *testing.T) {
	unit, err := os.ReadFile("../../../../deploy/systemd/oomfleet-coordinator@.service")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(unit), "ExecCondition=") {
		t.Error("systemd skips a unit whose condition cannot be run, and does not try again")
	}
	folder := t.TempDir()
	file := filepath.Join(folder, "fleet.yaml")
	fleet := fmt.Sprintf(`{apiVersion: oomfleet/v1, queue: {url: "nats://127.0.0.1:1"}, traces: {dir: %q},
  coordinators: [{id: a, raft: "127.0.0.1:2", api: "http://127.0.0.1:3", data_dir: %[1]q}]}`, folder)
	mark := filepath.Join(folder, "removed")
	if err := errors.Join(os.WriteFile(file, []byte(fleet), 0o600), os.WriteFile(mark, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for flags, c := range map[string]struct {
		code      int
		staysDown bool
	}{
		"--id a":                 {exitRemoved, true},
		"--id a --check-removed": {exitcode.Failed, false},
		"--id unknown":           {exitcode.Usage, false},
	} {
		command := new(app).coordinatorCommand()
		command.SilenceErrors = true
		command.SilenceUsage = true
		command.SetArgs(append(strings.Fields(flags), "--config", file))
		err := command.ExecuteContext(t.Context())
		code := exitcode.Failed
		if coded, ok := errors.AsType[*exitcode.Error](err); ok {
			code = coded.Code
		}
		staysDown := strings.Contains(string(unit), fmt.Sprintf("\nRestartPreventExitStatus=%d\n", code))
		if err == nil || code != c.code || staysDown != c.staysDown {
			t.Errorf("%s: exit code %d, stays down: %v: %v", flags, code, staysDown, err)
		}
	}
}
