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
	"time"

	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/security/sandbox"
	"github.com/oomfleet/oomfleet/proto"
)

// DryRun says that a job runs on a virtual GPU, which by default gives it all the memory that it asks for.
type DryRun struct {
	Card virtualgpu.Card
	// Cards is their number; 0 is one, or one for each local rank.
	Cards int
	// FillsUp makes the card refuse memory when it is full, as a real one does.
	FillsUp bool
	// NoSandbox lets the job write the user's files and use the network.
	NoSandbox bool
	// Vouched has the FILE:LINE at which the user says that made-up values do not change what the job needs.
	Vouched []string
}

// dryRunFindings is what a dry run adds to a run.
type dryRunFindings struct {
	guesses       []virtualgpu.Guess
	chains        []virtualgpu.Chain
	weakerSandbox string // what the sandbox lacked
	missedWrites  bool   // that includes following the job's writes
	isolated      bool   // whether it had a network and files of its own
	tested        testResult
}

// longRun is the time after which a job is said to be slow.
const longRun = 2 * time.Minute

// executeDry runs the job on a virtual GPU. The recorder's files go to r.folder.
func (j Job) executeDry(ctx context.Context, env []string, r *run) error {
	folder, err := os.MkdirTemp("", "fleetctl-dry-run-")
	if err != nil {
		return fmt.Errorf("make a folder for the dry run: %w", err)
	}
	defer sandbox.Remove(folder) //nolint:errcheck // it is temporary
	machine, scratch := filepath.Join(folder, "gpu"), filepath.Join(folder, "sandbox")
	gpu, err := virtualgpu.Open(ctx, virtualgpu.Options{Card: j.DryRun.Card, Count: j.DryRun.Cards, Limited: j.DryRun.FillsUp,
		CheckKernels: true,
		Compared:     true, Test: j.test, Vouched: j.DryRun.Vouched, Folder: machine, SharedFolder: j.sharedFolder})
	if err != nil {
		return err
	}
	if j.isSandboxed() {
		if err := os.Mkdir(scratch, 0o700); err != nil {
			return fmt.Errorf("make a folder for the dry run: %w", err)
		}
		shared := []string{r.folder, machine, gpu.Cache(), j.sharedFolder}
		j.sandbox, err = sandbox.New(j.Command, sandbox.Options{Scratch: scratch, Shared: shared})
		if err != nil {
			return fmt.Errorf("a dry run computes rubbish, so it needs a sandbox, but %w. With --no-sandbox it runs anyway, and may overwrite your checkpoints and upload false results", err)
		}
		defer func() {
			r.weakerSandbox = j.sandbox.Close()
			r.missedWrites = j.sandbox.MissedWrites
		}()
		r.isolated = j.sandbox.HasOwnNetwork()
		// Otherwise the Hugging Face libraries retry for minutes before they use their cache.
		env = append(env, "HF_HUB_OFFLINE=1")
	}
	defer j.reportAfter(longRun, func() string {
		guesses, _ := gpu.Guesses() // an error is reported below
		if line := (dryRunFindings{guesses: guesses}).findMadeUp(); line != "" && j.test == nil && j.Limit == 0 {
			return "the job is still running on made-up values (" + sandbox.OriginalPath(line) + "), so a loop that waits for a result may never end: Ctrl-C gives the answer so far"
		}
		return ""
	})()
	if r.Exit, err = j.execute(gpu.Environ(env), r.folder); err != nil {
		return err
	}
	guesses, err := gpu.Guesses()
	if err != nil {
		return err
	}
	err = r.addGuesses(guesses)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(r.guesses, func(g virtualgpu.Guess) bool { return g.Kind == virtualgpu.Error }); i >= 0 {
		return errors.New("the virtual GPU cannot start: " + r.guesses[i].What)
	}
	return nil
}

func (j Job) isSandboxed() bool { return j.DryRun != nil && !j.DryRun.NoSandbox }

var refusedWrite = regexp.MustCompile(`Value too large for defined data type|Read-only file system|[Pp]ermission denied`)

// addDryRunNotes says what may have ended the job, and then what the answer assumes.
func (m *Measurement) addDryRunNotes(r run) {
	switch {
	case m.job.DryRun == nil:
		return
	case m.Outcome != Failed || m.Stopped():
	case m.job.isSandboxed() && r.missedWrites && refusedWrite.MatchString(m.Error):
		m.addNotes(r.weakerSandbox)
	case m.job.isSandboxed() && strings.Contains(m.Error, "Invalid cross-device link"):
		m.addNotes("the sandbox cannot move this file to another folder, as with Landlock before Linux 5.19; --no-sandbox runs the job on your real files")
	case m.job.isSandboxed() && refusedWrite.MatchString(m.Error):
		m.addNotes("the sandbox may have refused a write: give the output folder as an argument of the job, or point it at $TMPDIR")
	default:
		m.explainDryFailure(r)
	}
	m.addGuessNotes(r)
	m.addNotes(r.weakerSandbox)
}

// ListToVouch returns the lines, as FILE:LINE, that alone keep a dry run from its test runs and a cap.
func (m *Measurement) ListToVouch() []string { return m.tested.toVouch }

// WereTestsInterrupted reports whether a dry run lacks its cap only because a signal ended the test runs.
func (m *Measurement) WereTestsInterrupted() bool { return m.tested.isInterrupted }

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
