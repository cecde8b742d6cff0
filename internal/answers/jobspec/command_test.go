package jobspec

import (
	"maps"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

func TestRunCommandStartsTheSweptCommand(t *testing.T) {
	for text, want := range map[string]string{
		"python train.py --length={seq_len} {batch}": "python train.py --length=256 8",
		"python train.py --note 'two words'":         "python train.py --note 'two words'",
		"python train.py {--fp16} {--amp} {model}":   "python train.py --fp16 org/name",
		"python train.py; rm $HOME":                  "python 'train.py;' rm '$HOME'",
	} {
		var r answer.Recommendation
		r.Subject = answer.Subject{Workload: "train", Params: map[string]string{proto.ParamCommand: text}}
		maps.Copy(r.Params, map[string]string{"fp16": "true", "amp": "false", "model": "org/name"})
		r.SeqLen = 256
		r.Batch = 8
		r.AllocatorCap = 100 * proto.MiB
		if got := RunCommand(r); got != "fleetctl run --cap 100MiB -- "+want {
			t.Errorf("%s: got %s", text, got)
		}
	}
}

func TestARealRunGetsAFolderThatStaysInThePlaceOfScratch(t *testing.T) {
	var r answer.Recommendation
	const text = "python train.py --out={scratch}/a {scratch}"
	r.Subject = answer.Subject{Workload: "train", Params: map[string]string{proto.ParamCommand: text}}
	r.SeqLen = 256
	r.Batch = 8
	r.AllocatorCap = 100 * proto.MiB
	const run = "fleetctl run --cap 100MiB -- python train.py "
	const want = "mkdir -p train-output-L256-B8 && " + run + "--out=train-output-L256-B8/a train-output-L256-B8"
	if got := PrepareRun(r) + RunCommand(r); got != want {
		t.Errorf("got %s", got)
	}
	r.Params[proto.ScratchName] = "large"
	if got := PrepareRun(r) + RunCommand(r); got != run+"--out=large/a large" {
		t.Errorf("with a parameter of that name: got %s", got)
	}
}

func TestTheLineToPasteIsTheRealJob(t *testing.T) {
	var r answer.Recommendation
	const text = "python train.py {seq_len} --out model sweep: --max-steps 5 --out {scratch}"
	r.Subject = answer.Subject{Workload: "train", Params: map[string]string{proto.ParamCommand: text}}
	r.SeqLen = 256
	r.AllocatorCap = 100 * proto.MiB
	const want = "fleetctl run --cap 100MiB -- python train.py 256 --out model"
	if got := PrepareRun(r) + RunCommand(r) + RemarkOnRun(r); got != want {
		t.Errorf("got %s", got)
	}

	r.Params[proto.ParamCommand] = "python train.py {seq_len} --max-steps 5"
	if RemarkOnRun(r) == "" {
		t.Error("nothing says that a command in one part is the swept one")
	}
}
