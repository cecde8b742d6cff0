//go:build long

package caching

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

var (
	livePython   = flag.String("python", "", "a Python with a CUDA build of torch (default: that of .ci/torch cuda)")
	livePrograms = flag.Int("programs", 200, "how many random programs TestLiveAllocator runs")
	liveStore    = flag.Bool("store", false, "store the first programs in testdata/releases")
)

// storedPrograms keeps the recordings of a release below 15 KiB, with each setting at least once.
const storedPrograms = 14

// liveStep is one step of a random program. A tensor is named by the step that allocated it.
type liveStep struct {
	Kind   string `json:"kind"`
	Size   int64  `json:"size"`
	Stream int    `json:"stream"`
	Tensor int    `json:"tensor"`
}

// randomSteps draws from few sizes, so that free blocks are often equally large. Every
// third program uses a second stream, and every fourth empties the cache.
func randomSteps(seed int) (steps []liveStep) {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	sizes := []int64{256 << 10, 512 << 10, 2 << 20, 4 << 20, 12 << 20}
	for _, limit := range []int64{1 << 20, 10 << 20, 40 << 20, 90 << 20} {
		sizes = append(sizes, 1+random.Int64N(limit))
	}
	var live []int
	for len(steps) < 160 {
		switch roll := random.IntN(100); {
		case roll < 2 && seed%4 == 3:
			steps = append(steps, liveStep{Kind: "empty_cache"})
		case roll < 25+len(live) && len(live) > 0:
			i := random.IntN(len(live))
			if seed%3 == 2 && random.IntN(5) == 0 {
				steps = append(steps, liveStep{Kind: "record_stream", Tensor: live[i], Stream: random.IntN(2)})
			}
			steps = append(steps, liveStep{Kind: "free", Tensor: live[i]})
			live = slices.Delete(live, i, i+1)
		default:
			step := liveStep{Kind: "alloc", Size: sizes[random.IntN(len(sizes))]}
			if seed%3 == 2 && random.IntN(4) == 0 {
				step.Stream = 1
			}
			live, steps = append(live, len(steps)), append(steps, step)
		}
	}
	return steps
}

// liveConfs returns the settings to try that a version of torch knows.
func liveConfs(torch string) []string {
	return slices.DeleteFunc([]string{
		"", "expandable_segments:True", "max_split_size_mb:32", "garbage_collection_threshold:0.6", "",
		"roundup_power2_divisions:4", "max_split_size_mb:24,garbage_collection_threshold:0.8",
		"expandable_segments:True,roundup_power2_divisions:2", "max_split_size_mb:32,max_non_split_rounding_mb:40",
		"large_segment_size_mb:32", "throw_on_cudamalloc_oom:True",
		"expandable_segments:True,expandable_segments_reserve:0.1G",
	}, func(conf string) bool {
		_, err := ReadEnv(map[string]string{EnvConf: conf}, torch)
		return err != nil
	})
}

// liveTorch is a running testdata/releases/run.py.
type liveTorch struct {
	version  string
	requests *json.Encoder
	answers  *json.Decoder
}

type liveRun struct {
	cardRun
	Total  int64
	Events []releaseEvent
}

func startLiveTorch(t *testing.T) *liveTorch {
	python := *livePython
	if python == "" {
		python = torchtest.CUDAPython(t)
	}
	card, err := virtualgpu.FindCard("H200")
	if err != nil {
		t.Fatal(err)
	}
	gpu, err := virtualgpu.Open(t.Context(), virtualgpu.Options{Card: card, NoValues: true, Folder: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), python, "-W", "ignore", "testdata/releases/run.py")
	command.Env = gpu.Environ(os.Environ())
	command.Stderr = os.Stderr
	in, inErr := command.StdinPipe()
	out, outErr := command.StdoutPipe()
	if err := errors.Join(inErr, outErr, command.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = command.Wait() }) // the test's context has killed it
	torch := &liveTorch{requests: json.NewEncoder(in), answers: json.NewDecoder(out)}
	if err := torch.answers.Decode(&torch.version); err != nil {
		t.Fatal(err)
	}
	return torch
}

func (l *liveTorch) ask(t *testing.T, request any) (run liveRun) {
	if err := errors.Join(l.requests.Encode(request), l.answers.Decode(&run)); err != nil {
		t.Fatalf("torch %s does not answer: %v", l.version, err)
	}
	return run
}

// try records a random program, and runs it on both sides of the predicted boundary.
func (l *liveTorch) try(t *testing.T, seed int, conf string) releaseProgram {
	steps := randomSteps(seed)
	run := func(limit int64) liveRun { return l.ask(t, map[string]any{"steps": steps, "cap": limit}) }
	free := run(0)
	r := releaseProgram{Torch: l.version, Seed: seed, Conf: conf, Total: free.Total, Events: free.Events}
	if boundary, ok := r.predict(t); ok {
		r.At = run(boundary).cardRun
		r.Below = run(boundary - RoundLarge).cardRun
		r.checkBoundary(t, boundary)
	}
	return r
}

// TestLiveAllocator runs random programs on torch's real allocator over a virtual GPU. No
// block may be misplaced, the predicted boundary must pass, and one step below must fail.
func TestLiveAllocator(t *testing.T) {
	torch := startLiveTorch(t)
	confs := liveConfs(torch.version)
	var stored bytes.Buffer
	packer := gzip.NewWriter(&stored)
	for first, conf := range confs {
		torch.ask(t, conf)
		for seed := first; seed < *livePrograms; seed += len(confs) {
			if r := torch.try(t, seed, conf); seed < storedPrograms {
				if err := json.NewEncoder(packer).Encode(r); err != nil {
					t.Fatal(err)
				}
			}
		}
		torch.ask(t, nil)
	}
	t.Logf("torch %s: %d programs", torch.version, *livePrograms)
	if *liveStore {
		var minor int
		_, err := fmt.Sscanf(torch.version, "2.%d", &minor)
		if err = errors.Join(err, packer.Close(), os.WriteFile(releaseFile(minor), stored.Bytes(), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}
