//go:build long

package devfleet

import (
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
)

// TestConfigCheck: a good configuration passes without a data folder being made, and
// all faults of a bad one are named in one run.
func TestConfigCheck(t *testing.T) {
	t.Parallel()
	program, file := lonely(t, func(*config.Fleet) {})
	fleet, err := config.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	check := func(flags string, code int, lines ...string) {
		t.Helper()
		if err := fleet.Write(file); err != nil {
			t.Fatal(err)
		}
		s := command(t, program, nil, append([]string{"config", "check", "--timeout", "2m", "--config", file}, strings.Fields(flags)...)...)
		for _, line := range lines {
			if s.code != code || !regexp.MustCompile(line).MatchString(s.out+s.errors) {
				t.Errorf("exit code %d, want %d and %q\n%s%s", s.code, code, line, s.out, s.errors)
			}
		}
	}
	check("", 0, "ok +queue +streams, batches and consumers work", "ok +coordinator a +not started; can run here")
	check("--agent --json", 0, `"accepts these credentials"`)
	check("--id z", 2, `no coordinator "z"`)
	me := &fleet.Coordinators[0]
	if _, err := os.Stat(me.DataDir); err == nil {
		t.Error("the check made the data folder")
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	fleet.Queue.URL, fleet.Traces.Dir = "nats://"+me.Raft, file
	me.Raft, me.DataDir = taken.Addr().String(), file
	check("", 1, "FAILED +queue .*correct queue.url", "FAILED +traces .*traces.dir", "FAILED +coordinator a .*data_dir.*another program uses that port", "3 of 5 checks failed")
	fleet.API.TokensFile = file + ".none"
	check("", 1, `FAILED +keys .*\.none`)
}
