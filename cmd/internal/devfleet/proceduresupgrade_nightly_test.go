//go:build nightly

package devfleet

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// lastRelease is the commit of release 0.15.0.
const lastRelease = "2cbe8a32"

// askedLengths are those whose caps a client asks for during the upgrade. Some are swept, and some lie in between.
const askedLengths = "[128, 160, 192, 256, 333, 384]"

var lastReleaseProgram = flag.String("last-release", "", "the last release's fleetctl, so that it need not be built")

// TestUpgradeProcedure follows the reference on upgrades, from the last release and in the middle of a sweep. That
// release's client must see no error, and no trusted cap that is too low.
func TestUpgradeProcedure(t *testing.T) {
	t.Parallel()
	old := buildLastRelease(t)
	gate := newRunGate(t)
	s := newSite(t, siteOptions{program: old, prepare: func(s *site) {
		for _, node := range []string{"gpu-01", "gpu-02"} {
			s.edit(s.on(node, "agent-flags"), "$", " --sim-arg --fault=slow="+gate.fifo)
		}
	}})
	told := newLines()
	oldClient := "PYTHONPATH=" + filepath.Join(filepath.Dir(old), "python")
	s.startTool(told, "env", oldClient, "python3", "testdata/procedures/trustedcaps.py", askedLengths)
	s.procedure("upgrading", func() {
		const lengths = "[128, 144, 176, 192, 208, 224, 240, 256, 288, 320, 352, 384]"
		s.writeMatrix("during", lengths, expandableSegments)
		s.edit(s.file("during.yaml"), "checks: 0", "checks: 4, certify: all")
		gate.isSlow.Store(true)
		s.sh("fleetctl matrix submit during.yaml --origin simulated")
		for _, host := range []string{"host-a", "host-b", "host-c", "gpu-01", "gpu-02"} {
			s.install(host, s.program)
		}
		s.follow("reference/upgrades.md", "How to upgrade a running fleet", func() {
			s.expect(s.sh("fleetctl matrix list"), `during-\w+ .* running`)
		})
		s.t.Logf("after the last restart:\n%s", s.sh("fleetctl matrix list"))
		gate.isSlow.Store(false)
		s.awaitAgents()
		if left := living(s.t, old); len(left) > 0 {
			s.t.Errorf("these still run the last release: %v", left)
		}
		s.expect(s.sh("fleetctl matrix status during --wait"), "12 of 12 cells tested")
		allApplyNewest := fmt.Sprintf(`("command_version":%d.*){3}`, registry.NewestCommandVersion())
		s.awaitOutput(`curl -s --cacert admin/ca.pem -H "Authorization: Bearer $(cat admin/token)" `+
			"https://host-a:7400/v1/status", allApplyNewest)
	})
	s.judgeCaps(told.String())
}

// runGate lets simulated runs begin. While it is slow, a sweep outlasts an upgrade even on a fast machine.
type runGate struct {
	fifo   string
	isSlow atomic.Bool
}

func newRunGate(t *testing.T) *runGate {
	gate := &runGate{fifo: filepath.Join(t.TempDir(), "gate")}
	if err := syscall.Mkfifo(gate.fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	go gate.admitRuns(t.Context())
	return gate
}

func (g *runGate) admitRuns(ctx context.Context) {
	for ctx.Err() == nil {
		// This fails unless a run is waiting.
		if fifo, err := os.OpenFile(g.fifo, os.O_WRONLY|syscall.O_NONBLOCK, 0); err == nil {
			fifo.Close() //nolint:errcheck // nothing was written
		}
		interval := 20 * time.Millisecond
		if g.isSlow.Load() {
			interval = 3 * time.Second
		}
		pause(ctx, interval)
	}
}

// judgeCaps measures the sizes that trustedcaps.py has asked for, and fails if it had an error or a cap below those.
func (s *site) judgeCaps(output string) {
	boundaries := s.measureAskedSizes()
	judged := 0
	for line := range strings.Lines(output[:strings.LastIndexByte(output, '\n')+1]) {
		var answer struct {
			SeqLen int `json:"seq_len"`
			Env    map[string]string
			Cap    proto.Bytes
			Error  string
		}
		if err := json.Unmarshal([]byte(line), &answer); err != nil || answer.Error != "" {
			s.t.Fatalf("the last release's client has printed %s", line)
		}
		size := askedSize{answer.SeqLen, proto.EnvString(answer.Env)}
		if boundary := boundaries[size]; boundary == 0 || answer.Cap < boundary {
			s.t.Fatalf("%v had a trusted cap of %s, and its boundary is %s", size, answer.Cap, boundary)
		}
		judged++
	}
	if judged == 0 {
		s.t.Fatal("the last release's client has had no trusted cap")
	}
	s.t.Logf("the last release's client has had %d trusted caps", judged)
}

type askedSize struct {
	length int
	env    string
}

// measureAskedSizes returns the boundaries that test runs find.
func (s *site) measureAskedSizes() map[askedSize]proto.Bytes {
	s.writeMatrix("asked", askedLengths, "{}, "+expandableSegments)
	s.edit(s.file("asked.yaml"), "checks: 0", "checks: 0, certify: all")
	s.sh("fleetctl matrix submit asked.yaml --origin simulated --wait")
	var status struct{ Cells []proto.CellReport }
	s.must(json.Unmarshal([]byte(s.sh("fleetctl matrix status asked --json")), &status))
	boundaries := map[askedSize]proto.Bytes{}
	for _, cell := range status.Cells {
		boundaries[askedSize{cell.SeqLen, proto.EnvString(cell.Env)}] = cell.Boundary.Boundary
	}
	return boundaries
}

// buildLastRelease returns the last release's fleetctl, in a folder with its units, its Python client and today's S3
// server.
func buildLastRelease(t *testing.T) string {
	const script = `
		git archive "$0" | tar -x -C "$SOURCE"
		cd "$SOURCE"
		if [ -n "$PROGRAM" ]; then cp "$PROGRAM" "$BIN/fleetctl"; else go build -o "$BIN" ./cmd/fleetctl; fi
		cp -r deploy/systemd deploy/python "$S3" "$BIN"`
	bin := t.TempDir()
	build := exec.CommandContext(t.Context(), "bash", "-ec", script, lastRelease)
	build.Dir = "../../.."
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "SOURCE="+t.TempDir(), "BIN="+bin,
		"PROGRAM="+*lastReleaseProgram, "S3="+filepath.Join(built, "oomfleet-s3"))
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return filepath.Join(bin, "fleetctl")
}
