package joblog

import (
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// life watches a log for signs that a run went on after a refusal: that it says so,
// or that its steps count on.
type life struct {
	// told is whether a line can have been a refusal yet; until then nothing is
	// looked at, as most lines of most logs are steps.
	told bool
	// ended is the last line that says that a program ended, handled the last that
	// says that it helps itself, and steps the last three that show progress.
	ended, handled int
	steps          [3]int
	// finished is the last line that says that the job is done, failed the last that
	// tells of an error, mentioned the last about memory; warnings are the lines of that level.
	finished, failed, mentioned int
	warnings                    []int
	// killed is the last line in which a shell or the kernel reports a kill.
	killed int
	past
}

// past is what the lines so far say of the refusals among them.
type past struct {
	// recovered is the last line in which the program helped itself and then made
	// three steps: it lived through every refusal up to there.
	recovered int
	// closing is the last line in which it began to clean up, lastStep its last step
	// before that.
	closing, lastStep int
}

// cleansUpAfter reports whether the program went from a refusal to cleaning up.
func (p past) cleansUpAfter(refusal int) bool { return p.lastStep <= refusal && refusal < p.closing }

var (
	handles = lazyregexp.New(`\b(?:re-?try(?:ing)?|try(?:ing)? again|falling back|fall back to|(?:switching|moving) (?:\w+ ){0,2}to (?:the )?cpu|skipping|continuing|reduc(?:ed|ing) (?:the )?batch|halving|recovered|using batch.size)\b`)
	ends    = lazyregexp.New(`traceback \(most|\b(?:aborted|core dumped|killed|exited|exit code|terminat(?:e|ed|ing)|giving up|shutting down|error loading|failed to (?:load|start)|cancelled at)\b`)
	steps   = lazyregexp.New(`\b(?:epoch|step|iter(?:ation)?|batch)\b\W{0,3}[0-9]|[0-9]%\|.*\||\b(?:it/s|s/it)\b|\b(?:server|service) (?:is )?(?:listening|started|ready)|listening on\b|\binitializing\b`)
)

// The words without which an expression matches nothing: to look for them first is
// ten times faster.
var (
	refusalWords = []string{"of memory", "nough memory", "alloc", "OOM", "hared memory", "KV cache", "offloaded", "rematerialization"}
	handleWords  = []string{"try", "fall", "skipping", "continuing", "reduc", "halving", "recovered", "using batch", "cpu"}
	endWords     = []string{"traceback", "abort", "dumped", "killed", "exit", "terminat", "giving", "shutting", "error loading", "failed to", "cancelled"}
	closeWords   = []string{"exception ignored in", "error in atexit", "emergency checkpoint", "checkpoint on exception", "before exit"}
	stepWords    = []string{"epoch", "step", "iter", "batch", "%|", "it/s", "s/it", "server", "service", "listening", "initializing"}
)

func (l *life) see(line string, number int) {
	line = line[:min(len(line), maxSign)]
	warning := isWarning(line)
	if l.told = l.told || hasAny(line, refusalWords); !l.told && !warning && len(l.warnings) == 0 {
		return
	}
	low := strings.ToLower(line)
	l.seeLevel(low, number, warning)
	if saysFinished(low) {
		l.finished = number
	}
	if strings.Contains(line, "Killed") &&
		(outcome.KillLine().MatchString(strings.TrimSpace(line)) || strings.Contains(line, "Killed process")) {
		l.killed = number
	}
	switch {
	case hasAny(low, closeWords):
		l.closing, l.lastStep = number, l.steps[2]
	case l.finished != number && hasAny(low, endWords) && ends().MatchString(low):
		l.ended = number
	case !l.told:
	case hasAny(low, handleWords) && handles().MatchString(low):
		l.handled = number
	case hasAny(low, stepWords) && steps().MatchString(low):
		l.steps = [3]int{l.steps[1], l.steps[2], number}
		if l.steps[0] > l.handled && l.handled > l.ended {
			l.recovered = l.handled
		}
	}
}

// wentOn is the line that shows that the run lived through a refusal in another
// line, 0 where none does. It takes a word of the program's own and a step or its finish, or
// three steps, and no end after them.
func (l *life) wentOn(refusal int) int {
	from := max(refusal, l.ended)
	if l.handled >= refusal && l.steps[2] > l.handled && l.steps[2] > from {
		return l.steps[2]
	}
	if l.steps[0] > from {
		return l.steps[0]
	}
	if l.handled >= from && l.finished > max(l.handled, l.failed) {
		return l.finished
	}
	return 0
}
