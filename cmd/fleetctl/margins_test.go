package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// sizedAnswer is what the JSON answers of all commands say about a cap.
type sizedAnswer struct {
	Boundary proto.Bytes    `json:"boundary_bytes"`
	Survive  proto.Bytes    `json:"survive_bytes"`
	Cap      proto.Bytes    `json:"allocator_cap_bytes"`
	Margins  sizing.Margins `json:"margins"`
	Groups   []sizedAnswer  `json:"groups"`
}

// readSized reads an answer, and checks that its boundary and margins add up to its cap.
func readSized(t *testing.T, document string) (a sizedAnswer) {
	t.Helper()
	if err := json.Unmarshal([]byte(document), &a); err != nil {
		t.Fatalf("%v: %s", err, document)
	}
	if len(a.Groups) > 0 {
		a = a.Groups[0]
	}
	if a.Boundary += a.Survive; a.Cap == 0 || (a.Boundary+a.Margins.Total()).RoundUp(proto.DefaultStep) != a.Cap {
		t.Errorf("boundary %s and margins (%s) do not add up to the cap %s", a.Boundary, a.Margins, a.Cap)
	}
	return a
}

func askText(t *testing.T, args string) string {
	t.Helper()
	t.Setenv("OOMFLEET_SERVER", "none")
	t.Setenv("CUDA_VISIBLE_DEVICES", "")
	out, errs, _ := fleetctl(t, strings.Fields(args)...)
	if out == "" {
		t.Fatalf("%s: %s", args, errs)
	}
	return out
}

func TestCommandsGiveTheSameMargins(t *testing.T) {
	const traces = "../../agent/sim/traces/"
	model, build := filepath.Join(t.TempDir(), "esmfold.program"), "program build"
	for _, length := range []string{"128", "192", "256", "320", "384"} {
		build += " " + traces + "L" + length + "_B1.parquet"
	}
	if _, errs, code := fleetctl(t, strings.Fields(build+" -o "+model)...); code != 0 {
		t.Fatal(errs)
	}
	want := readSized(t, askText(t, "quota recommend --json --seq-len 384 --gpu T4"))
	for _, args := range []string{"trace boundary " + traces + "L384_B1.parquet", "program predict --seq-len 384 " + model} {
		got := readSized(t, askText(t, args+" --json --gpu T4"))
		if got.Boundary != want.Boundary || got.Margins.Total(sizing.Script, sizing.OtherGPU) != want.Margins.Total(sizing.Script, sizing.OtherGPU) {
			t.Errorf("%s: %+v, but quota recommend says %+v", args, got, want)
		}
	}
	for _, args := range []string{"quota recommend --seq-len 505", "program predict --seq-len 505 " + model} {
		first, _, _ := strings.Cut(askText(t, args+" --gpu T4"), "\n")
		if listed := askText(t, args); !strings.Contains(first, "NO: it is too large for T4") || strings.Contains(listed, "(T4)") {
			t.Errorf("%s begins with %q on a T4, and without a card says\n%s", args, first, listed)
		}
	}
}

func TestMeasureAndVaryGiveTheSameMargins(t *testing.T) {
	var varied sizedAnswer
	t.Run("vary", func(t *testing.T) {
		_, out, _ := varyScript(t, linearJob, "--json --gpu T4 --vary batch=2,4,6")
		varied = readSized(t, out)
	})
	// The largest batch is 26. A prediction also allows for the driver's addresses.
	_, _, screen := measureScript(t, "import torch\nw = torch.hold(300)\nn = 26\n"+linearJob, "--gpu", "T4")
	limit := varied.Cap - varied.Margins.Total(sizing.Addresses)
	if want := fmt.Sprintf("--cap %dMiB", limit/proto.MiB); varied.Margins.Total(sizing.OtherGPU) == 0 || !strings.Contains(screen, want) {
		t.Errorf("measure --vary says %+v, and measure %s", varied, screen)
	}
}

func TestMarginsOfBuiltInAnswers(t *testing.T) {
	fasta := filepath.Join(t.TempDir(), "one.fasta")
	if err := os.WriteFile(fasta, []byte(">one\n"+strings.Repeat("MKV", 30)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	plan := readSized(t, askText(t, "plan --json --gpu H200 "+fasta))
	if plan.Cap-plan.Boundary-plan.Margins.Total(sizing.PlanRetries) != 240*proto.MiB {
		t.Errorf("plan: %+v", plan)
	}
	doubtful := readSized(t, askText(t, "quota recommend --json --seq-len 8 --chunk-size 1"))
	if doubtful.Margins.Total(sizing.DoubtfulModel) != (doubtful.Boundary / 25).RoundUp(proto.DefaultStep) {
		t.Errorf("chunks of one row: %+v", doubtful)
	}
	if screen := strings.Join(strings.Fields(askText(t, "quota recommend --seq-len 384 --gpu T4 --margin 200MiB")), " "); !strings.Contains(screen, "measured on another GPU") {
		t.Errorf("--margin does not say what it replaced: %s", screen)
	}
}

func TestScreensMeanOneThingByBoundary(t *testing.T) {
	for _, kind := range []string{"allocator", "device"} {
		if screen := strings.Join(strings.Fields(askText(t, "quota recommend --seq-len 384 --kind "+kind)), " "); !strings.Contains(screen, "boundary 11014 MiB") {
			t.Errorf("%s: %s", kind, screen)
		}
	}
}

func TestHelpListsEveryMargin(t *testing.T) {
	help := askText(t, "help margins")
	for _, d := range sizing.Rules() {
		if !strings.Contains(help, "\n"+string(d.Rule)+": ") {
			t.Errorf("help margins lacks %s", d.Rule)
		}
	}
}
