package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/vary"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/proto"
)

// varyScript runs measure on a script for the stand-in torch, whose GPU has 24 GiB. The script's n is the variable.
func varyScript(t *testing.T, script, flags string) (code int, out, screen string) {
	t.Helper()
	standIn, err := filepath.Abs("../../agent/recorder/testdata")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PYTHONPATH", standIn)
	t.Setenv("STAND_IN_CARDS", "2")
	t.Chdir(t.TempDir())
	if err := os.WriteFile("train.py", []byte("import sys, torch\nn = int(sys.argv[1])\nweights = torch.hold(300)\n"+script), 0o600); err != nil {
		t.Fatal(err)
	}
	placeholder := "{batch}"
	if strings.Contains(flags, "seq_len=1") {
		placeholder = "{seq_len}"
	}
	var stdout, stderr bytes.Buffer
	args := append(strings.Fields("measure "+flags), "--", "python3", "train.py", placeholder, "a b")
	code = program().Run(t.Context(), args, cli.Streams{In: strings.NewReader(""), Out: &stdout, Err: &stderr})
	return code, stdout.String(), strings.Join(strings.Fields(stderr.String()), " ")
}

// linearJob needs 300 + 500n MiB.
const linearJob = "a = torch.hold(200 * n)\nb = torch.hold(300 * n)\n"

func TestVaryLeavesAModel(t *testing.T) {
	code, out, screen := varyScript(t, linearJob+"print('loss')", "--json --vary batch=2,4,6 --predict 1000")
	var answer struct {
		vary.Answer
		Model string
	}
	if err := json.Unmarshal([]byte(out), &answer); err != nil || code != 0 {
		t.Fatalf("exit %d, %v: %s", code, err, screen)
	}
	var p memorymodel.Prediction
	document(t, &p, "program", "predict", answer.Model, "--batch", "1000")
	if p.Boundary.Boundary.Boundary != 500300*proto.MiB || p.Cap != answer.Predicted[0].AllocatorCap {
		t.Errorf("predict says %+v, measure %+v", p, answer.Predicted)
	}
}
