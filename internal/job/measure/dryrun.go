package measure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/job/sandbox"
	"github.com/oomfleet/oomfleet/internal/job/virtualgpu"
	"github.com/oomfleet/oomfleet/proto"
)

// DryRun says that a job runs on a virtual GPU, which gives it all the memory that it asks for.
type DryRun struct {
	Card virtualgpu.Card
	// Cards is their number; 0 is one, or one for each local rank.
	Cards int
	// NoSandbox lets the job write the user's files and use the network.
	NoSandbox bool
}

// dryRunFindings is what a dry run adds to a run.
type dryRunFindings struct {
	virtual       bool
	guesses       []virtualgpu.Guess
	weakerSandbox string // what the sandbox lacked
}

// executeDry runs the job on a virtual GPU. The recorder's files go to r.folder.
func (j Job) executeDry(ctx context.Context, env []string, r *run) error {
	folder, err := os.MkdirTemp("", "fleetctl-dry-run-")
	if err != nil {
		return fmt.Errorf("make a folder for the dry run: %w", err)
	}
	defer sandbox.Remove(folder) //nolint:errcheck // it is temporary
	machine, scratch := filepath.Join(folder, "gpu"), filepath.Join(folder, "sandbox")
	gpu, err := virtualgpu.Open(ctx, virtualgpu.Options{Card: j.DryRun.Card, Count: j.DryRun.Cards, Folder: machine})
	if err != nil {
		return err
	}
	if j.isSandboxed() {
		if err := os.Mkdir(scratch, 0o700); err != nil {
			return fmt.Errorf("make a folder for the dry run: %w", err)
		}
		j.sandbox, err = sandbox.New(j.Command, sandbox.Options{Scratch: scratch, Shared: []string{r.folder, machine, gpu.Cache()}})
		if err != nil {
			return fmt.Errorf("a dry run computes rubbish, so it needs a sandbox, but %w. With --no-sandbox it runs anyway, and may overwrite your checkpoints and upload false results", err)
		}
		defer func() { r.weakerSandbox = j.sandbox.Close() }()
		// Otherwise the Hugging Face libraries retry for minutes before they use their cache.
		env = append(env, "HF_HUB_OFFLINE=1")
	}
	r.virtual = true
	if r.Exit, err = j.execute(gpu.Environ(env), r.folder); err != nil {
		return err
	}
	if r.guesses, err = gpu.Guesses(); err != nil {
		return err
	}
	for i, g := range r.guesses {
		r.guesses[i].What = sandbox.OriginalPath(g.What)
	}
	if i := slices.IndexFunc(r.guesses, func(g virtualgpu.Guess) bool { return g.Kind == virtualgpu.Error }); i >= 0 {
		return errors.New("the virtual GPU cannot start: " + r.guesses[i].What)
	}
	return nil
}

func (j Job) isSandboxed() bool { return j.DryRun != nil && !j.DryRun.NoSandbox }

// describeGuesses lists the guesses that may have changed the allocations, as phrases.
func (f dryRunFindings) describeGuesses() (phrases []string) {
	for _, g := range f.guesses {
		switch g.Kind {
		case virtualgpu.Value:
			phrases = append(phrases, shortenPath(g.What)+" depends on a value that was not computed")
		case virtualgpu.Workspace:
			phrases = append(phrases, "the workspace of "+g.What)
		case virtualgpu.Unsupported:
			phrases = append(phrases, g.What+" is not supported, and failed")
		}
	}
	return phrases
}

var (
	refusedWrite = regexp.MustCompile(`Value too large for defined data type|Read-only file system|Permission denied|Invalid cross-device link`)
	// plainMistake matches the errors that a failed download does not end in.
	plainMistake = regexp.MustCompile(`^(Index|Key|Type|Name|Attribute|Assertion|Overflow|ZeroDivision|CUDARuntime)Error`)
)

func shortenPath(path string) string {
	if here, err := os.Getwd(); err == nil {
		return strings.TrimPrefix(path, here+"/")
	}
	return path
}

// addDryRunNotes says what the reserve assumes, and what the sandbox may have to do with a failure.
func (m *Measurement) addDryRunNotes(r run) {
	m.Virtual, m.Guessed = r.virtual, r.describeGuesses()
	for _, g := range r.guesses {
		if g.Kind == virtualgpu.Outside {
			m.addNotes("the reserve includes a cautious guess for " + g.What + "; the cap does not depend on it")
		}
	}
	if i := slices.IndexFunc(r.guesses, func(g virtualgpu.Guess) bool { return g.Kind == virtualgpu.Output }); i >= 0 {
		m.addNotes(shortenPath(r.guesses[i].What) + " passes values that were not computed out of PyTorch. If the job chooses sizes or steps by them, this answer is wrong")
	}
	if m.Virtual && m.Guessed == nil {
		m.Guessed = []string{}
	}
	defer m.addNotes(r.weakerSandbox) // the least important
	if m.Outcome != Failed || m.Stopped() {
		return
	}
	if slices.ContainsFunc(r.guesses, func(g virtualgpu.Guess) bool { return g.Kind == virtualgpu.OwnRuntime }) {
		m.addNotes("a library with its own copy of the CUDA runtime, such as CuPy or JAX, was refused by the virtual GPU: measure such a job on a real one")
	}
	if !m.job.isSandboxed() {
		return
	}
	switch {
	case refusedWrite.MatchString(m.Error):
		m.addNotes("the sandbox may have refused a write: give the output folder as an argument of the job, or point it at $TMPDIR")
	case !plainMistake.MatchString(m.Error):
		m.addNotes("a dry run has no network: if the job downloads a model or data, download them first (`hf download NAME`, or start the job once without fleetctl)")
	}
}

// Estimate returns the most that a dry run which guessed took of one GPU; 0 for any other run.
func (m *Measurement) Estimate() (estimate proto.Bytes) {
	if m.partial || m.Outcome != Passed && !m.Stopped() {
		return 0
	}
	for _, needs := range m.groupByGPU() {
		var sum proto.Bytes
		for _, n := range needs {
			sum += n.Result.Estimate
		}
		estimate = max(estimate, sum)
	}
	return estimate
}
