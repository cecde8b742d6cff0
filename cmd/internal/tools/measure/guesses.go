package measure

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
)

// describeGuesses lists the guesses that may have changed the allocations, as phrases, and says how they can err.
func (f dryRunFindings) describeGuesses() (phrases []string, effects recording.GuessEffects) {
	addSafe := func(phrase string) {
		phrases, effects.SafeGuesses = append(phrases, phrase), append(effects.SafeGuesses, phrase)
	}
	for _, g := range f.guesses {
		switch g.Kind {
		case virtualgpu.Value:
			phrases = append(phrases, shortenPath(g.What)+" depends on a value that was not computed")
		case virtualgpu.Workspace:
			phrases = append(phrases, "the workspace of "+g.What)
		case virtualgpu.Unsupported:
			phrases = append(phrases, g.What+" is not supported, and failed")
		case virtualgpu.Most:
			effects.KeepsEverything = true
			addSafe(shortenPath(g.What) + " keeps every element")
		case virtualgpu.Limit:
			addSafe(shortenPath(g.What) + " never stops early")
		case virtualgpu.Bounded:
			amount, library, _ := strings.Cut(g.What, " ")
			mib, _ := strconv.Atoi(amount) // the C library writes it
			effects.SmallWorkspaces = max(effects.SmallWorkspaces, proto.Bytes(mib)*proto.MiB)
			addSafe(fmt.Sprintf("a workspace of %s takes at most %d MiB", library, mib))
		case virtualgpu.Optional:
			effects.OptionalWorkspaces = true
			addSafe(g.What + " take their usual workspaces, or none where those do not fit")
		case virtualgpu.Fallback:
			effects.Slower = true
		case virtualgpu.Handler:
			effects.Handler = cmp.Or(effects.Handler, shortenPath(g.What))
		case virtualgpu.Caught:
			effects.Caught = cmp.Or(effects.Caught, shortenPath(g.What))
		}
	}
	effects.Vouched = lists.Map(f.tested.vouched, shortenPath)
	return append(phrases, f.tested.doubts...), effects
}

// addWorkspaceHints adds what is known of small guessed workspaces to hints that have their GuessEffects already.
func (f dryRunFindings) addWorkspaceHints(hints *recording.Hints) {
	for _, text := range f.list(virtualgpu.WorkspaceSize) {
		size, _ := strconv.ParseInt(text, 10, 64) // the C library writes it
		hints.WorkspaceSizes = append(hints.WorkspaceSizes, size)
	}
	workspaces := len(f.list(virtualgpu.Bounded))
	hints.OnlySmallWorkspaces = workspaces > 0 && workspaces == len(hints.SafeGuesses)
}

// list returns what the guesses of these kinds are about.
func (f dryRunFindings) list(kinds ...virtualgpu.Kind) (whats []string) {
	for _, g := range f.guesses {
		if slices.Contains(kinds, g.Kind) {
			whats = append(whats, g.What)
		}
	}
	return whats
}

// findLast returns what the last guess of one of these kinds was about; "" without one.
func (f dryRunFindings) findLast(kinds ...virtualgpu.Kind) string {
	whats := f.list(kinds...)
	if slices.Reverse(whats); kinds[0] == virtualgpu.Exception { // its text is no path
		return cmp.Or(whats...)
	}
	return shortenPath(cmp.Or(whats...))
}

// findRead returns the first line that read a made-up value; "" without one.
func (f dryRunFindings) findRead() string {
	return shortenPath(cmp.Or(f.list(virtualgpu.Number, virtualgpu.Array)...))
}

// shortenPath names a file from the current folder, or from the folder of installed packages.
func shortenPath(path string) string {
	if _, inPackage, found := strings.Cut(path, "/site-packages/"); found {
		return inPackage
	}
	if here, err := os.Getwd(); err == nil {
		return strings.TrimPrefix(path, here+"/")
	}
	return path
}

// addGuessNotes lists the guesses, and says what else the answer assumes.
func (m *Measurement) addGuessNotes(r run) {
	phrases, _ := r.describeGuesses()
	m.Virtual, m.Guessed = true, append([]string{}, phrases...)
	m.TestRuns = r.tested.runs
	if m.TestRuns > 0 && len(r.tested.doubts) == 0 && r.findRead() != "" {
		m.addNotes(fmt.Sprintf("%s reads made-up values, and %d more runs with other ones needed no more. That is a test and no proof: "+
			"it can miss rare values that a library acts on", r.findRead(), m.TestRuns))
	}
	if len(r.tested.needless) > 0 {
		lines := lists.Map(r.tested.needless, shortenPath)
		m.addNotes("vouching for " + strings.Join(lines, ", ") + " made no difference to this answer")
	}
	if library := r.findLast(virtualgpu.Outside); library != "" {
		m.addNotes("the reserve includes a cautious guess for " + library + "; the cap does not depend on it")
	}
}

var (
	networkError = regexp.MustCompile(`(?i)connect|offline|URLError|gaierror|HTTP|name resolution|name or service|network|download|EntryNotFound|local cache|cached files|local folder`)
	// setupError matches the errors that no value on the card can cause.
	setupError = regexp.MustCompile(`^(ModuleNotFound|Import|Permission|Name|Syntax)Error`)
	// crash matches the exit codes of SIGABRT, SIGBUS, SIGFPE and SIGSEGV, and errors of the compiler and of NVIDIA's libraries.
	crash = regexp.MustCompile(`^exit code (134|135|136|139)\b|was killed or crashed|^InductorError|^BackendCompilerFailed|CUDA error|cuDNN error`)
)

// explainDryFailure says so if a failed job may be sound, and the dry run at fault.
func (m *Measurement) explainDryFailure(r run) {
	const blameless = ", so your code may be fine"
	fault, call := r.findLast(virtualgpu.Fault), r.findLast(virtualgpu.Unsupported)
	value := r.findBlamedLine()
	var note string
	switch {
	case setupError.MatchString(m.Error):
	case m.job.isSandboxed() && strings.Contains(m.Error, "kernels-community/"):
		m.lacksKernel = true
		m.downloadAdvice = "a dry run has no network, so transformers cannot download a kernel; " +
			"turn those off with USE_HUB_KERNELS=0, here and for the real job"
	case m.job.isSandboxed() && r.findLast(virtualgpu.Download) != "":
		m.downloadAdvice = "a dry run has no network, so download this first: hf download " +
			r.findLast(virtualgpu.Download)
	// An error of CUDA ends with a link to its manual, whose "https" would look like a failed download.
	case m.job.isSandboxed() && networkError.MatchString(m.Error) && !crash.MatchString(m.Error):
		m.addNotes("a dry run has no network: if the job downloads a model or data, download them first (`hf download NAME`, or start the job once without fleetctl)")
	case strings.HasPrefix(m.Error, "FileNotFoundError"): // a failed download can end so too
	case strings.HasPrefix(m.Error, "NVMLError"):
		note = "the virtual GPU answers only the usual calls of NVML" + blameless
	case fault != "":
		note = "the error arose in the virtual GPU's own code (" + fault + ")" + blameless + "; please report it"
	case call == "cudaIpcGetMemHandle":
		note = "the job sends a tensor on the GPU to another process, which the virtual GPU cannot do; " +
			"if that is a DataLoader's worker, keep the model out of its dataset and collator, or use num_workers=0"
	case call != "":
		note = "the virtual GPU refused " + call + blameless
	case r.findLast(virtualgpu.OwnRuntime) != "":
		note = "a library with its own copy of the CUDA runtime, such as CuPy or JAX, was refused by the virtual GPU" + blameless
	case crash.MatchString(m.Error):
		note = "the job crashed, which the virtual GPU may have caused" + blameless + "; please report it"
	case value != "":
		note = value + " got a made-up value, which may have caused the error" + blameless
	}
	m.addNotes(note, m.downloadAdvice)
	m.doubted = note != ""
}

// DownloadAdvice says what to do about a dry run that has failed for lack of a known download. It is empty for
// any other.
func (m *Measurement) DownloadAdvice() string { return m.downloadAdvice }

// LacksKernel reports whether the job has failed because transformers could not download a kernel.
func (m *Measurement) LacksKernel() bool { return m.lacksKernel }

// findBlamedLine returns a line at which a made-up value may have made the job fail; "" if none reaches the failure.
func (f dryRunFindings) findBlamedLine() string {
	// A size that was guessed reaches whatever gets that tensor, and the source does not show where that is.
	line := cmp.Or(f.findLast(virtualgpu.ReachedError), f.findLast(virtualgpu.Value, virtualgpu.Most))
	if f.findLast(virtualgpu.Exception) == "" { // the job has ended itself
		line = cmp.Or(line, f.findLast(virtualgpu.EarlyExit))
	}
	if len(f.list(virtualgpu.Following)) > len(f.list(virtualgpu.Followed)) {
		line = cmp.Or(line, f.findLast(virtualgpu.Limit, virtualgpu.Number, virtualgpu.Array))
	}
	return line
}

// MayHaveFailedByDryRun reports whether the job failed in a way that a real GPU may not repeat.
func (m *Measurement) MayHaveFailedByDryRun() bool { return m.doubted }

// RefusedCard reports whether the job gave up for lack of memory although its virtual card refused it nothing.
// A loader does so that compares the model with the card, like transformers with device_map="auto".
func (m *Measurement) RefusedCard() bool {
	return m.Virtual && m.Outcome == OutOfMemory && !slices.ContainsFunc(m.Needs, func(n Need) bool {
		return n.Result.Bounds != nil && n.Result.Bounds.Refused != nil
	})
}
