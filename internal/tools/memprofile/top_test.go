package memprofile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/pprof/profile"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

const snapshots = "../../../storage/trace/snapshot/testdata/"

func open(t *testing.T, name string) *trace.Recording {
	t.Helper()
	r, err := trace.Open(name+".pickle.gz", trace.MostUsed)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestTopNamesTheUsersLine(t *testing.T) {
	for name, want := range map[string]string{
		"testdata/leak":                "leak.py:7",
		snapshots + "gnn-100":          "people.py:92", // not PyTorch Geometric's generated files
		snapshots + "gpt2-256-oom3000": "people.py:189",
	} {
		p := Top(open(t, name))
		var sum proto.Bytes
		for _, line := range p.Lines {
			sum += line.Bytes
		}
		if p.Lines[0].Base().Place() != want || sum != p.Bytes || (p.Refused != nil) != strings.Contains(name, "oom") {
			t.Errorf("%s: %v of %v, refused %v", name, p.Lines, p.Bytes, p.Refused)
		}
	}
	if p := Top(open(t, snapshots+"gpt2-256")); p.HasStacks || len(p.Lines) > 0 || p.Bytes == 0 || len(p.Remedies()) != 3 {
		t.Errorf("without stacks: %+v", p)
	}
}

// GPT-2 has 124,439,808 parameters, or 67,736,832 with four layers. In AdamW's step,
// each has one float of gradient and two of state.
func TestKindsMatchTheParameterCount(t *testing.T) {
	for name, size := range map[string]proto.Bytes{"testdata/train-same": 4 * 67736832, snapshots + "gpt2-256-late": 4 * 124439808} {
		r := open(t, name)
		a, last := newAnalysis(r), 0
		for i, e := range r.Events {
			if e.Action == allocator.Alloc && a.phaseAt(i) == optimizerUpdate {
				last = i
			}
		}
		got := map[Kind]proto.Bytes{}
		for _, k := range a.profile(last + 1).Kinds {
			got[k.Kind] = k.Bytes
		}
		if got[Gradients] != size || got[OptimizerState] != 2*size || got[OptimizerTemporaries] != size || r.Missing.Before == 0 && got[Weights] != size {
			t.Errorf("%s: %v, the parameters take %v", name, got, size)
		}
	}
}

// invent makes a recording from lines of "+ID MiB file:line:function...", "-ID" for a
// free and "!ID ..." for a refusal.
func invent(lines ...string) *trace.Recording {
	r, table, sizes := &trace.Recording{}, snapshot.NewStackTable(), map[uint64]int64{}
	var sites []*snapshot.Site
	for _, line := range lines {
		e := allocator.Event{Action: map[byte]allocator.Action{'+': allocator.Alloc, '-': allocator.FreeRequested, '!': allocator.OOM}[line[0]]}
		if n, _ := fmt.Sscan(line[1:], &e.Addr, &e.Size); n == 2 {
			sizes[e.Addr] = e.Size << 20
		}
		e.Size = sizes[e.Addr]
		var frames []snapshot.Frame
		for _, word := range strings.Fields(line) {
			var f snapshot.Frame
			if n, _ := fmt.Sscan(strings.ReplaceAll(word, ":", " "), &f.File, &f.Line, &f.Function); n == 3 {
				frames = append(frames, f)
			}
		}
		r.Events, sites = append(r.Events, e), append(sites, table.Add(frames))
	}
	r.SetSites(sites)
	return r
}

func TestKindsOfInventedJobs(t *testing.T) {
	const load, sgd = "+1 100 torch/nn/modules/module.py:1:_apply a.py:1:main", " torch/optim/sgd.py:1:_multi_tensor_sgd a.py:3:main"
	for want, events := range map[string][]string{
		// An optimizer that allocates nothing.
		"weights 100 MiB, gradients 100 MiB, backward temporaries 7 MiB":        {load, "+2 100", "+3 7", "-3", "-2", "+4 1 a.py:2:forward"},
		"weights 100 MiB, optimizer state 90 MiB, optimizer temporaries 80 MiB": {load, "+2 80" + sgd, "+3 90" + sgd, "-2", "+4 1 a.py:2:forward"},
		"weights 100 MiB, activations 5 MiB":                                    {load, "+2 5 a.py:2:training_step torch/optim/adam.py:1:step"},
		"weights 100 MiB, other 32 MiB, activations 5 MiB":                      {load, "+2 5 a.py:2:forward", "+3 32 a.py:2:forward"}, // cuBLAS's workspace
		// Autocast copies a weight, and the same call allocates its result. An activation of that size comes alone.
		"weights 100 MiB, autocast's copies of weights 50 MiB, activations 5 MiB": {load, "+2 50 a.py:2:forward", "+3 5 a.py:2:forward"},
		"weights 100 MiB, activations 55 MiB":                                     {load, "+2 50 a.py:2:forward", "+3 5 a.py:3:forward"},
		// Neither a convolution's workspace nor a normalization's statistics are a result.
		"weights 100 MiB, activations 60 MiB": {load, "+2 50 a.py:2:forward", "+3 5 a.py:2:forward", "-3", "+4 10 a.py:3:forward"},
		"weights 100 MiB, activations 52 MiB": {load, "+2 50 torch/nn/functional.py:2:batch_norm", "+3 2 torch/nn/functional.py:2:batch_norm"},
		// Checkpointing does not end the backward pass.
		"weights 100 MiB, backward temporaries 7 MiB, activations 5 MiB": {load, "+2 7", "+3 5 a.py:2:forward torch/utils/checkpoint.py:1:unpack_hook", "-3", "-2", "+4 1"},
	} {
		if got := Top(invent(events...)).Split(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if got := Top(invent(load, "!2 9 a.py:1:main")).Remedies(); len(got) != 1 || !strings.Contains(got[0], "16-bit") {
		t.Errorf("weights alone: %q", got)
	}
}

func TestAHandledRefusalIsNotTheEnd(t *testing.T) {
	if p := Top(invent("!1 900 a.py:1:f", "+2 9 a.py:1:f")); p.Refused != nil || p.Bytes != 9<<20 {
		t.Errorf("%+v", p)
	}
}

func TestPprofAgreesWithTop(t *testing.T) {
	r := open(t, "testdata/train-same")
	var file bytes.Buffer
	if err := WritePprof(r, &file); err != nil {
		t.Fatal(err)
	}
	p, err := profile.Parse(&file)
	if err != nil {
		t.Fatal(err)
	}
	roots := map[int64]proto.Bytes{}
	for _, s := range p.Sample {
		roots[s.Location[len(s.Location)-1].Line[0].Line] += proto.Bytes(s.Value[3])
	}
	for _, line := range Top(r).Lines {
		if roots[line.Line] != line.Bytes {
			t.Errorf("%v has %v in the profile", line, roots[line.Line])
		}
	}
	if err := WritePprof(invent("+1 1"), &file); !errors.Is(err, ErrNoStacks) {
		t.Error(err)
	}
}
