package joblog

import (
	"slices"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

var (
	// warningLevel also matches TensorFlow's report of a request that it repeats with less.
	warningLevel = lazyregexp.New(`(?i:warn(?:ing)?\b)|(?:^|[\[ ])W(?:[0-9]{3,4})?[ \]]|cuda_(?:driver|executor)\.cc.*failed to alloc`)
	finishes     = lazyregexp.New(`\b(?:done|finished|prompt executed|completed?|succeeded|success(?:fully)?|(?:exit|exited with) (?:code|status):? 0)\b|100%\||` +
		`\b(?:sav(?:ed|ing) (?:the )?(?:final|model|results?)|(?:model|results?) saved|final (?:\w+ )?(?:loss|accuracy)|train_runtime|(?:total|training) time)\b`)
	finishWords = []string{"done", "executed", "finished", "complete", "succe", "exit", "100%|", "sav", "final", "time"}
	// notFinished keeps "finished with errors" and "cleanup done" from counting.
	notFinished = lazyregexp.New(`error|fail|\bnot\b|\b(?:code|status):? -?[1-9]|clean|\bloading|download|abort|destroy|killed|cancel`)
	lostWork    = lazyregexp.New(`skip(?:ping|ped)? (?:\w+ )?(?:batch|sample|input|sequence|step|file)|could not predict|giving up`)
)

func isWarning(line string) bool {
	line = line[:min(len(line), maxSign)]
	return hasAny(line, []string{"W", "warn", "failed to alloc"}) &&
		warningLevel().MatchString(outcome.ANSIEscape().ReplaceAllString(line, ""))
}

// saysFinished takes a line in lower case.
func saysFinished(low string) bool {
	return hasAny(low, finishWords) && finishes().MatchString(low) && !notFinished().MatchString(low)
}

// epilogue is how many lines a job or its scheduler prints after the job says that it is done.
const epilogue = 30

// dismissWarning reports no failure where the log has only warnings, and the job finished after them.
func (s *logScan) dismissWarning() {
	r, life := s.log.Reading, s.around.life
	if r.Kind == outcome.KindNotOOM && s.around.harmless > 0 {
		s.log.Warning = s.around.harmless
		s.log.Reading.Says = "A library could not use its first choice of algorithm or workspace and fell back to " +
			"another, which may be slower."
		return
	}
	_, warned := slices.BinarySearch(life.warnings, s.log.Line)
	onlyWarnings := r.IsWarning && life.failed <= s.log.Line || warned && life.failed == 0
	finished := life.finished > max(s.log.Line, s.around.latest) && life.ended < s.log.Line && s.line-life.finished <= epilogue
	progress := life.steps[0]
	if r.IsWarning { // it is known not to end a job, so one step is proof enough
		progress = life.steps[2]
	}
	if (warned || r.IsWarning) && s.rank != outcome.RankSentence && s.log.Line < progress &&
		life.steps[2] < life.ended && life.mentioned < life.steps[2] {
		s.log.EndedLater = life.ended
	}
	if _, again := slices.BinarySearch(life.warnings, s.around.latest); warned && !again && s.log.Line < life.ended && s.log.Line < s.around.latest {
		s.log.Line = s.around.latest // the same error again, and this time it ended the job
	}
	// NCCL logs its errors as WARN.
	if !onlyWarnings || !finished || r.Kind == outcome.KindHostOOMKill || r.Kind == outcome.KindNCCL {
		return
	}
	// A script that logs a caught error as a warning may have lost an input.
	if s.rank == outcome.RankSentence || r.Kind == outcome.KindNoSize && !r.IsWarning {
		s.log.WentOn = life.finished
		return
	}
	says := "The job may have run more slowly, and a larger input may fail."
	if r.IsWarning {
		says = advice(r)
	} else if r.Kind == outcome.KindEnvFault {
		says = "It concerns the driver or a setting: check that the job used the GPU as you intended."
	}
	s.log = Log{Reading: outcome.Reading{Kind: outcome.KindNotOOM, Says: says}, Warning: s.log.Line,
		WentOn: life.finished, Size: s.log.Size, Odd: s.log.Odd}
}

// maxWarnings bounds the line numbers that are kept of warnings.
const maxWarnings = 1 << 18

// seeLevel notes whether a line is a warning, or tells of an error or of lost work.
func (l *life) seeLevel(low string, number int, warning bool) {
	if warning && len(l.warnings) < maxWarnings {
		l.warnings = append(l.warnings, number)
	}
	if hasAny(low, []string{"memory", "oom", "exhausted"}) {
		l.mentioned = number
	}
	if !warning && hasAny(low, []string{"out of memory", "error:", "exhausted"}) ||
		hasAny(low, []string{"skip", "could not", "giving up"}) && lostWork().MatchString(low) {
		l.failed = number
	}
}
