package measure

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/job/recording"
)

// needsWarmRun reports whether the only run so far filled torch.compile's cache, which
// makes the next one differ.
func (s screen) needsWarmRun() bool { return s.first.Result.ColdCompile && s.Certified == nil }

// writeNextStep ends the answer with a command to paste.
func (s screen) writeNextStep() {
	if s.writeResultOfOwnCap() || s.writeDryNextStep() {
		return
	}
	if s.Outcome.LackedMemory() && !s.Virtual {
		defer s.writeLine("whole need", s.dryRunCommand()+" -- "+jobspec.QuoteCommand(s.job.Command...))
	}
	switch b := s.first.Result.Bounds; {
	case s.fit.OversizedTensor > 0:
		s.writeField("remedies", "compute that tensor in pieces, or with a function that does not build all of it")
		if vary, isReady := suggestVary(s.job.Command); isReady {
			defer s.writeLine("", strings.Replace(vary, "fleetctl measure", s.measureCommand(), 1))
		}
		s.writeLine("next", jobspec.QuoteCommand("fleetctl", "trace", "top", s.first.Trace))
	case s.Outcome.LackedMemory() && s.first.Result.Growth.Dominates(s.first.Profile.Bytes):
		s.writeField("remedies", recording.LeakRemedy+"; a smaller batch only delays the error")
		s.writeLine("next", jobspec.QuoteCommand("fleetctl", "trace", "top", s.first.Trace))
	case s.Outcome.LackedMemory() && !s.first.Profile.BatchMatters():
		s.writeField("remedies", strings.Join(s.first.Profile.Remedies(), "; "))
		s.writeField("next", "apply a remedy and measure again: little of this memory depends on the batch size")
	case s.Outcome.LackedMemory() || s.Estimate() > 0 || s.HasCap() && s.Recommend(s.card).OverCard():
		s.writeField("remedies", strings.Join(s.first.Profile.Remedies(), "; "))
		vary, _ := suggestVary(s.job.Command)
		s.writeLine("next", strings.Replace(vary, "fleetctl measure", s.measureCommand(), 1))
		s.writeLine("", jobspec.QuoteCommand("fleetctl", "trace", "top", s.first.Trace))
	case !s.HasCap() && b != nil:
		s.writeField("next", b.RecordNext)
	case !s.HasCap() && (s.Certified == nil || len(s.Certified.Runs) == 0):
		s.writeField("next", "fix the cause named in the note, then measure the job again")
	case !s.HasCap():
		s.writeField("next", "make the job repeatable (same input and seed, nothing left from an earlier run), then measure it again")
	case s.needsWarmRun():
		s.writeLine("next", s.measureCommand()+" -- "+jobspec.QuoteCommand(s.job.Command...))
	case s.first.Result.EndsBeforeSettling():
		s.writeField("next", "let the job take at least two steps of its optimizer, then measure it again")
	case s.first.Result.MayMeetLargerStep():
		r := s.Recommend(s.card)
		s.writeField("next", recording.RecordLargestStep+". Only if this run had your largest batch:")
		s.writeLine("", jobspec.FormatRun(r.AllocatorCap, r.Env, s.job.Command...))
	default:
		r := s.Recommend(s.card)
		s.writeLine("next", jobspec.FormatRun(r.AllocatorCap, r.Env, s.job.Command...))
	}
}

// writeResultOfOwnCap is for a command that has set its cap itself, with fleetctl run. It says whether that was enough,
// and reports whether it did. Another fleetctl run in front of such a command would make no sense.
func (s screen) writeResultOfOwnCap() bool {
	command := s.job.Command
	isRun := len(command) > 1 && filepath.Base(command[0]) == "fleetctl" && command[1] == "run"
	switch {
	case isRun && s.Outcome == measure.Passed && !s.Stopped():
		s.writeField("result", "the job passed under the cap that fleetctl run has set")
	case isRun && s.Outcome.LackedMemory():
		s.writeField("result", "the job ran out of memory under the cap that fleetctl run has set; "+
			"measure it without fleetctl run to learn what it needs")
	default:
		return false
	}
	return true
}

// batchOption matches the names that scripts give their batch size.
var batchOption = regexp.MustCompile(`(?i)^(-b|--?bs|--batch|[\w.-]*batch[_-]?size)$`)

// suggestVary returns the command that finds the largest batch size that fits. isReady says that it is one, and
// can be run as it stands.
func suggestVary(command []string) (suggestion string, isReady bool) {
	for i, word := range command {
		name, value, joined := strings.Cut(word, "=")
		at, placeholder := i, name+"={batch}"
		if !joined && i+1 < len(command) {
			at, placeholder, value = i+1, "{batch}", command[i+1]
		}
		size, err := strconv.Atoi(value)
		if err != nil || !batchOption.MatchString(name) || strings.Contains(name, "val") || strings.Contains(name, "test") {
			continue
		}
		words := slices.Clone(command)
		switch words[at] = placeholder; {
		case size > 8:
			return "fleetctl measure --vary batch=2,4,6 -- " + jobspec.QuoteCommand(words...), true
		case size > 3:
			return "fleetctl measure --vary batch=1,2,3 -- " + jobspec.QuoteCommand(words...), true
		}
		return "apply a remedy and measure again: the batch size is already small", false
	}
	return "fleetctl measure --vary batch=2,4,6 -- " + jobspec.QuoteCommand(command...) +
		"  # put {batch} where the batch size goes", false
}
