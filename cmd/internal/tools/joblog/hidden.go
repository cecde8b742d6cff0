package joblog

import (
	"cmp"
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// Some errors may hide an out-of-memory. This file finds the lines around them that show whether memory was short.

// allocatorWarning is PyTorch's warning of a failed cudaMalloc, and what came after it. PyTorch
// prints it before it empties its cache and retries, and again if the retry fails.
type allocatorWarning struct {
	text string
	line int
	// steps counts the lines of progress up to the next error, which is in errorLine.
	steps, errorLine int
	inTraceback      bool
	isUnrelated      bool
}

var (
	errorLine = lazyregexp.New(`\w(?:Error|Exception): |Exception during processing|what\(\):|Segmentation fault|` +
		`KeyboardInterrupt`)
	// unrelatedError is one that no allocation raises.
	unrelatedError = lazyregexp.New(`\b(?:Key|Value|Type|Index|Attribute|Name|Import|ModuleNotFound|FileNotFound|` +
		`Permission|OS|ZeroDivision|Assertion)Error|KeyboardInterrupt`)
	// memoryUse is like "3012MiB / 143771MiB" or "3.1 of 140 GiB free", in lower case.
	memoryUse = lazyregexp.New(`(free\W+)?([0-9.]+) ?([mg]i?b)? ?(used |free )?(?:/|of|` +
		`out of) ?([0-9.]+) ?([mg]i?b)( free)?`)
)

// clues are the lines that tell whether an unclear error was an out-of-memory.
type clues struct {
	// latest is the last warning, and failed the last one that an error followed.
	latest, failed allocatorWarning
	// useLine is the last line that shows the GPU's use, and mostlyFree what it shows.
	useLine      int
	mostlyFree   bool
	hami         hamiRefusal
	noExpandable bool
	// torch is the newest release that the log says is in use, or 0.
	torch outcome.Release
}

func (c *clues) see(text string, line int, l *life) {
	if _, rest, found := strings.Cut(text, "failed with OOM on device"); found {
		c.latest = allocatorWarning{text: "failed with OOM on device" + rest[:min(len(rest), maxSign)], line: line}
		return
	}
	c.noExpandable = c.noExpandable ||
		strings.Contains(text, "expandable_segments") && outcome.Fold(text).Has(outcome.SoftFaults...)
	text = text[:min(len(text), maxSign)]
	c.torch = max(c.torch, findStatedRelease(text))
	c.seeUse(text, line)
	c.hami.see(text, line)
	switch w := &c.latest; {
	case w.line == 0 || w.errorLine > 0:
	case hasAny(text, []string{"Error", "Exception", "what()", "fault", "Interrupt"}) && errorLine().MatchString(text):
		w.errorLine, w.isUnrelated = line, unrelatedError().MatchString(text)
		c.failed = *w
	case l.ended == line:
		w.inTraceback = true
	case l.steps[2] == line && !w.inTraceback:
		w.steps++
	}
}

func (c *clues) seeUse(text string, line int) {
	if !hasAny(text, []string{"iB", "GB", "MB"}) ||
		!hasAny(text, []string{"GPU", "gpu", "CUDA", "cuda", "VRAM", "MiB |"}) {
		return
	}
	m := memoryUse().FindStringSubmatch(strings.ToLower(text))
	if m == nil {
		return
	}
	part, _ := outcome.ParseSize(m[2], cmp.Or(m[3], m[6]))
	total, _ := outcome.ParseSize(m[5], m[6])
	if part == nil || total == nil {
		return
	}
	used := *part
	if strings.Contains(m[0], "free") {
		used = *total - *part
	}
	if used >= outcome.LeastContext { // else the job had not started yet, or had ended
		c.useLine, c.mostlyFree = line, used < *total/2 && *total-used > outcome.MaxContext
	}
}

const (
	// nearby is more lines than a traceback or a table of nvidia-smi takes.
	nearby = 60
)

// explainUnclearError decides an error that may hide an out-of-memory by the lines around it.
func (s *logScan) explainUnclearError() {
	r, c := s.log.Reading, s.around.clues
	w := c.failed
	isWarning := r.IsWarning && r.Kind == outcome.KindOOM
	isUnclear := r.Kind == outcome.KindMaybe && !r.IsWarning ||
		r.Where == outcome.InDriver && r.Kind == outcome.KindEnvFault
	// A MIG slice can be full while nvidia-smi shows most of the card as free.
	mayBeLibrary := r.Kind == outcome.KindMaybe && !r.IsWarning && !r.FailedInErrorMessage()
	switch {
	case isWarning && w.errorLine > 0 && w.isUnrelated && s.around.life.steps[0] < w.errorLine && w.steps == 0:
		s.log.EndedLater = w.errorLine
	// A progress bar prints itself once more when an error closes it.
	case w.errorLine > 0 && (isUnclear && w.steps <= 2 || isWarning && w.steps == 0):
		sizes, _ := outcome.ReadWording(outcome.Fold(w.text), outcome.WarningWordings)
		s.log.Reading = outcome.Reading{Kind: outcome.KindOOM, Tried: sizes.Tried, Free: sizes.Free, Total: sizes.Total}
		if sizes.Tried == nil {
			s.log.Reading.Kind = outcome.KindNoSize
		} else if s.log.Reading.HadRoom(s.log.Reading.UnusableFree()) {
			s.log.Reading.Kind = outcome.KindFreeExceedsTried
		}
		s.log.Line, s.log.Warning = w.errorLine, w.line
	case mayBeLibrary && c.mostlyFree && c.useLine+nearby > s.log.Line:
		s.log.Reading = outcome.Reading{Kind: outcome.KindNotOOM,
			Says: "A library failed while most of the card was free, so the job did not run out of memory. " +
				"Check that the CUDA libraries match PyTorch's build and the driver " +
				"(LD_LIBRARY_PATH may load others), and that the input has no NaN."}
	}
}
