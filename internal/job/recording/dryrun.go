package recording

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// GuessEffects says how a dry run's guesses can err. Older recordings lack it, so all their guesses may be too low.
type GuessEffects struct {
	// SafeGuesses are the guesses that cannot make the job run out of memory under its cap.
	SafeGuesses []string `json:"safe_guesses,omitempty"`
	// KeepsEverything says that a mask or a filter was taken to keep everything, which can be far too much.
	KeepsEverything bool `json:"may_be_far_too_high,omitempty"`
	// OptionalWorkspaces says that cuDNN can do without the workspaces that have an odd size.
	OptionalWorkspaces bool `json:"optional_workspaces,omitempty"`
	// Slower says that the card has no room for some of them.
	Slower bool `json:"slower,omitempty"`
	// Handler is the line that would catch the out-of-memory error of a job that outgrew its card.
	Handler string `json:"out_of_memory_handler,omitempty"`
	// Caught says which line caught which other error.
	Caught string `json:"caught_error,omitempty"`
	// Vouched has the lines at which the user said that made-up values do not change what the job needs.
	Vouched []string `json:"vouched,omitempty"`
	// SmallWorkspaces is the most that a guessed workspace of cuSOLVER or cuFFT can take, if all of them are small.
	// In an Advice it is as much of that as raises the job's need.
	SmallWorkspaces proto.Bytes `json:"small_workspaces_bytes,omitempty"`
	// OtherValuesBoundary is the highest boundary of the runs with other made-up values that allocated differently.
	OtherValuesBoundary proto.Bytes `json:"other_values_boundary_bytes,omitempty"`
}

// DryRun is what the advice on a recording from a virtual GPU adds.
type DryRun struct {
	Virtual bool     `json:"virtual,omitempty"`
	Guessed []string `json:"guessed,omitempty"`
	GuessEffects
	// FastBoundary is the boundary if every convolution gets its usual workspace.
	FastBoundary proto.Bytes `json:"boundary_with_workspaces_bytes,omitempty"`
	// Estimate takes the place of the cap if a guess may be too low. It is what the job may
	// need of the GPU, the CUDA context included, and no safe limit.
	Estimate proto.Bytes `json:"estimate_bytes,omitempty"`
}

// ListUnsafe returns the guesses that may be too low.
func (d DryRun) ListUnsafe() []string {
	return slices.DeleteFunc(slices.Clone(d.Guessed), func(g string) bool { return slices.Contains(d.SafeGuesses, g) })
}

// IsEstimate reports whether a guess withholds the cap.
func (d DryRun) IsEstimate() bool { return len(d.ListUnsafe()) > 0 }

// DescribeError says in which direction an estimate can err.
func (d DryRun) DescribeError() string {
	if d.KeepsEverything {
		return "it may be far too high, and can also be too low"
	}
	return "it can be too low or too high"
}

// Guessed lists the guesses of a dry run that may be too low.
func (r *Run) Guessed() []string { return r.describeDryRun().ListUnsafe() }

func (r *Run) describeDryRun() DryRun {
	return DryRun{Virtual: r.hints.Virtual, Guessed: r.hints.Guessed, GuessEffects: r.hints.GuessEffects}
}

// WithWorkspaces returns the boundary of the recorded events as they are, which is what a memory model predicts.
func (r *Result) WithWorkspaces() proto.Bytes { return max(r.Least(), r.FastBoundary) }

// HasLargerTestRun reports whether an estimate comes from a run with other made-up values, and not from the recorded one.
func (r *Result) HasLargerTestRun() bool { return r.Estimate > 0 && r.OtherValuesBoundary > r.Least() }

// DescribeEstimatedBoundary returns the boundary that belongs to an estimate, and says which run it is from.
func (r *Result) DescribeEstimatedBoundary() string {
	if r.HasLargerTestRun() {
		return fmt.Sprintf("about %d MiB for PyTorch's allocator in the largest test run; the recording is of the first run, which needs %d MiB",
			toMiB(r.OtherValuesBoundary), toMiB(r.Least()))
	}
	return fmt.Sprintf("about %d MiB for PyTorch's allocator", toMiB(r.Least()))
}

// SmallWorkspaces returns the room that a cap must leave for the workspaces that a dry run guessed.
func (r *Run) SmallWorkspaces() proto.Bytes { return r.hints.SmallWorkspaces }

// isOptionalWorkspace knows cuDNN's workspaces by the odd sizes that the virtual GPU gives them.
func isOptionalWorkspace(size int64) bool { return size%2 == 1 }

// makeWorkspacesOptional lets replays go on without a workspace that is refused, as PyTorch does.
func (r *Run) makeWorkspacesOptional() {
	if r.hints.OptionalWorkspaces && r.gaps.mismatches == 0 {
		r.program = r.program.WithOptionalWorkspaces(isOptionalWorkspace)
		r.gaps.notes = append(r.gaps.notes, "without the cap, real convolutions can take gigabytes more for faster workspaces")
	}
}

// coverGuesses adds room for the usual workspaces, and for what safe guesses leave open, as far as the card has it.
func (r *Run) coverGuesses(a *Advice, stop func() bool) (err error) {
	a.DryRun = r.describeDryRun()
	if a.Evidence.Need() == 0 {
		return nil
	}
	a.SmallWorkspaces, err = r.findWorkspaceRoom(stop)
	if err != nil {
		return err
	}
	a.Evidence = a.Evidence.Cover(sizing.OtherRuns, a.OtherValuesBoundary, "a run with other made-up values needs more")
	a.Evidence = a.Evidence.Cover(sizing.Workspaces, a.Evidence.Need()+a.SmallWorkspaces, "room for small workspaces of cuSOLVER or cuFFT, which the dry run guessed")
	if len(a.SafeGuesses) == 0 || r.hints.OnlySmallWorkspaces {
		return nil
	}
	if a.OptionalWorkspaces && r.gaps.mismatches == 0 {
		a.FastBoundary, err = r.findBoundaryOf(r.events, false, stop)
		if err != nil {
			return err
		}
	}
	need, room := a.Evidence.Need(), findRoom(a.Evidence)
	usual := max(need, a.FastBoundary+a.SmallWorkspaces)
	a.Evidence = a.Evidence.Cover(sizing.Workspaces, min(usual, room), "room for the usual workspaces of convolutions, without which the job is slower").
		Cover(sizing.Workspaces, min(usual+sizing.Workspaces.ShareOf(usual), room), "a real run may take other workspaces or smaller sizes than the dry run guessed")
	a.Slower = need <= room && (a.Slower || usual > room)
	return nil
}

// findRoom returns the largest need whose reserve fits the card that the job ran on.
func findRoom(e sizing.Evidence) proto.Bytes {
	total := e.MeasuredOn.Usable.RoundDown(proto.DefaultStep)
	full := sizing.Size(e.Cover(sizing.Workspaces, total, ""), e.MeasuredOn)
	return total - (max(full.Reserve, full.Cap) - total)
}

// markDryRun withdraws the cap of a dry run whose guesses may be too low, and says how its answer can err.
func (r *Run) markDryRun(a *Advice) {
	var first []string
	outside, _ := r.Meta.OutsideAllocator()
	if a.Evidence.Boundary+outside <= r.Meta.DeviceTotal { // only its cache outgrew the card
		a.Handler = ""
	}
	if a.Handler != "" {
		first = append(first, a.Handler+" catches out-of-memory errors, so on a real card the job may shrink and fit. This card never fills up, unless you add --fill-up")
	}
	if a.Caught != "" {
		first = append(first, a.Caught+" and went on, so the job may have skipped work that a real run does")
	}
	if len(a.Vouched) > 0 && !a.IsEstimate() {
		first = append(first, "the cap rests on your word that the job needs no more memory, whatever the values at "+
			strings.Join(a.Vouched, ", "))
	}
	if a.KeepsEverything {
		first = append(first, "masks or filters that were not computed were taken to keep everything, so the job may need far less")
	}
	if a.Slower {
		first = append(first, "the job fits, but may be slower: the card has no room for the workspaces of cuDNN's fastest convolutions")
	}
	switch a.Warnings = append(first, a.Warnings...); {
	case a.IsEstimate() && a.Cap > 0:
		a.Estimate, a.Result, a.Evidence = roundUp(a.Cap+outside), sizing.Result{}, sizing.Evidence{}
		a.DryRunWarning = fmt.Sprintf("this is a dry run on a virtual %s that had to guess, "+
			"so its amounts are estimates and no cap is known to be safe", r.Meta.Stack.GPU)
	case a.Virtual:
		a.DryRunWarning = fmt.Sprintf("this is a dry run on a virtual %s, whose CUDA context is taken from a table",
			r.Meta.Stack.GPU)
	}
	if a.DryRunWarning != "" {
		a.Warnings = append(a.Warnings, a.DryRunWarning)
	}
}
