package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// sizedAnswer is what the JSON answers of all commands say about a cap.
type sizedAnswer struct {
	Boundary proto.Bytes    `json:"boundary_bytes"`
	Cap      proto.Bytes    `json:"allocator_cap_bytes"`
	Margins  sizing.Margins `json:"margins"`
}

// readSized returns the object at a path of a document, like "groups.0". It checks for every
// object with a cap, however deep, that its boundary and margins add up to that cap.
func readSized(t *testing.T, document, path string) (found sizedAnswer) {
	t.Helper()
	var visit func(text json.RawMessage, at string)
	visit = func(text json.RawMessage, at string) {
		var items []json.RawMessage
		var fields map[string]json.RawMessage
		var a sizedAnswer
		_, _, _ = json.Unmarshal(text, &items), json.Unmarshal(text, &fields), json.Unmarshal(text, &a) // it is at most one of these
		for i, item := range items {
			visit(item, fmt.Sprint(at, ".", i))
		}
		for name, field := range fields {
			visit(field, at+"."+name)
		}
		if a.Cap > 0 && (a.Boundary+a.Margins.Total()).RoundUp(proto.DefaultStep) != a.Cap {
			t.Errorf("%s: boundary %s and margins (%s) do not add up to the cap %s", at, a.Boundary, a.Margins, a.Cap)
		}
		if strings.TrimPrefix(at, ".") == path {
			found = a
		}
	}
	if visit([]byte(document), ""); found.Cap == 0 {
		t.Fatalf("no cap at %q: %s", path, document)
	}
	return found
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

// TestCommandsGiveTheSameMargins asks all six commands about ESMFold at length 384 on a V100, which has no
// virtual twin. For measure, a script on the stand-in torch has that job's boundary, but no CUDA context.
func TestCommandsGiveTheSameMargins(t *testing.T) {
	const traces, boundary = "../../agent/sim/traces/", 11014 * proto.MiB
	model, build := filepath.Join(t.TempDir(), "esmfold.program"), "program build"
	for _, length := range []string{"128", "192", "256", "320", "384"} {
		build += " " + traces + "L" + length + "_B1.parquet"
	}
	if _, errs, code := fleetctl(t, strings.Fields(build+" -o "+model)...); code != 0 {
		t.Fatal(errs)
	}
	answers := map[string]sizedAnswer{
		"quota recommend": readSized(t, askText(t, "quota recommend --json --gpu V100 --seq-len 384"), ""),
		"trace boundary":  readSized(t, askText(t, "trace boundary --json --gpu V100 "+traces+"L384_B1.parquet"), ""),
		"program predict": readSized(t, askText(t, "program predict --json --gpu V100 --seq-len 384 "+model), ""),
		"plan":            readSized(t, askText(t, "plan --json --gpu V100 "+writeProtein(t, 384)), "groups.0"),
	}
	const job = "a = torch.hold(1000 * n)\nb = torch.hold(2714)\n" // beside 300 MiB of weights
	t.Run("vary", func(t *testing.T) {
		_, out, _ := varyScript(t, job, "--json --gpu V100 --vary batch=2,4,6 --predict 8")
		answers["measure --vary"] = readSized(t, out, "predicted.0")
	})
	t.Run("measure", func(t *testing.T) {
		_, out, _ := measureScript(t, "import torch\nw = torch.hold(300)\nn = 8\n"+job, "--json", "--gpu", "V100")
		answers["measure"] = readSized(t, out, "needs.0")
	})
	for command, a := range answers {
		context := 689 * proto.MiB
		if strings.HasPrefix(command, "measure") {
			context = 0
		}
		if a.Boundary != boundary && command != "plan" { // which chooses its own settings
			t.Errorf("%s: boundary %s", command, a.Boundary)
		}
		script, otherGPU := (a.Boundary / 100).RoundUp(proto.DefaultStep), ((a.Boundary + context) / 1000 * 28).RoundUp(proto.DefaultStep)
		if a.Margins.Total(sizing.Script) != script || a.Margins.Total(sizing.OtherGPU) != otherGPU {
			t.Errorf("%s: margins (%s), want %s for the script and %s for the GPU", command, a.Margins, script, otherGPU)
		}
	}
	for _, args := range []string{"quota recommend --seq-len 505", "program predict --seq-len 505 " + model} {
		first, _, _ := strings.Cut(askText(t, args+" --card-memory 16GB"), "\nreserve")
		if listed := askText(t, args); !strings.Contains(first, "NO: it is too large for") || strings.Contains(listed, "(T4)") {
			t.Errorf("%s begins with %q on a card of 16 GB, and without a card says\n%s", args, first, listed)
		}
	}
}

func writeProtein(t *testing.T, length int) string {
	fasta := filepath.Join(t.TempDir(), "one.fasta")
	if err := os.WriteFile(fasta, []byte(">one\n"+strings.Repeat("MKV", length/3)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return fasta
}

const varyingBatches = `for length in (31, 12, 45, 20, 38, 9, 27, 52, 16, 41):
    held = [torch.hold(length * n * width) for width in (1, 3, 2, 1, 4, 2)]
    del held
`

// A few batches of varying size get a cap, but no output may present it as safe.
func TestFewVaryingBatchesAreNotSafe(t *testing.T) {
	t.Run("vary", func(t *testing.T) {
		_, _, screen := varyScript(t, varyingBatches, "--vary batch=2,4,6")
		if !strings.Contains(screen, "warning not safe for longer inputs") || !strings.Contains(screen, "# only if") {
			t.Error(screen)
		}
	})
	const script = "import torch\nw = torch.hold(300)\nn = 2\n" + varyingBatches
	t.Run("format", func(t *testing.T) {
		if _, out, screen := measureScript(t, script, "--format", "env"); !strings.Contains(out, "\n# NOT SAFE") {
			t.Error(out, screen)
		}
	})
	_, out, _ := measureScript(t, script, "--json")
	whole, quota := readSized(t, out, "needs.0"), readSized(t, out, "needs.0.quota")
	if orders := whole.Margins.Total(sizing.InputOrders); orders == 0 || quota.Boundary != whole.Boundary+orders {
		t.Errorf("boundary_bytes must cover other orders: %+v, %+v", whole, quota)
	}
}

func TestAnswersForOtherTorches(t *testing.T) {
	const question = "quota recommend --seq-len 256 --batch 2 "
	var most proto.Bytes
	for _, torch := range []string{"2.11", "2.12", "2.15"} {
		most = max(most, readSized(t, askText(t, question+"--json --margin 0 --torch "+torch), "").Cap)
	}
	if a := readSized(t, askText(t, question+"--json --margin 0"), ""); a.Cap != most || a.Margins.Total(sizing.OtherVersion) == 0 {
		t.Errorf("without --torch: %+v; one release needs %s", a, most)
	}
	if screen := askText(t, question+"--torch 2.99"); !strings.Contains(screen, "not tested on torch 2.99") {
		t.Error(screen)
	}
}

func TestMarginsOfBuiltInAnswers(t *testing.T) {
	readSized(t, askText(t, "quota recommend --json --seq-len 600 --gpu T4"), "advice.remedies.0")
	plan := readSized(t, askText(t, "plan --json --gpu H200 "+writeProtein(t, 90)), "groups.0")
	if plan.Cap-plan.Boundary-plan.Margins.Total(sizing.Retries) != 240*proto.MiB {
		t.Errorf("plan: %+v", plan)
	}
	doubtful := readSized(t, askText(t, "quota recommend --json --seq-len 8 --chunk-size 1"), "")
	if doubtful.Margins.Total(sizing.Fragmentation) != (doubtful.Boundary / 20).RoundUp(proto.DefaultStep) {
		t.Errorf("chunks of one row: %+v", doubtful)
	}
	if screen := strings.Join(strings.Fields(askText(t, "quota recommend --seq-len 384 --gpu V100 --margin 200MiB")), " "); !strings.Contains(screen, "measured on another GPU") {
		t.Errorf("--margin does not say what it replaced: %s", screen)
	}
}

func TestScreensMeanOneThingByBoundary(t *testing.T) {
	for _, kind := range []string{"allocator", "device"} {
		screen := strings.Join(strings.Fields(askText(t, "quota recommend --seq-len 384 --explain --kind "+kind)), " ")
		if !strings.Contains(screen, "boundary 11014 MiB") {
			t.Errorf("%s: %s", kind, screen)
		}
	}
}

func TestHelpListsEveryMargin(t *testing.T) {
	help := askText(t, "help margins")
	for _, d := range sizing.Rules() {
		if !strings.Contains(help, "\n  `"+string(d.Rule)+"` (") {
			t.Errorf("help margins lacks %s", d.Rule)
		}
	}
}
