package joblog

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// A job that fails after many good steps is rarely just too large. It may keep tensors of earlier steps.

const (
	// manySteps and manyResults are how many steps, or finished requests, show that the job fitted at first.
	manySteps   = 50
	manyResults = 10
	// recentLines is how many of the last lines of progress are read when an error comes.
	recentLines = 8
)

// These match lines in lower case.
var (
	epochNumber = lazyregexp.New(`\bepoch\b(?:\(train\))?\W{0,4}([0-9]{1,9})`)
	// stepNumber also matches the second bracket of "Epoch: [0][4000/5005]".
	stepNumber = lazyregexp.New(`(?:\b(?:(?:global_)?step|iter(?:ation)?|batch|request|sample|image|frame)\b` +
		`(?:\(train\))?\W{0,4}|[0-9]\] *\[ *)([0-9]{1,9})\b`)
	servedCount = lazyregexp.New(`\b(?:served|processed|handled) ([0-9]{1,9})\b`)
	lossValue   = lazyregexp.New(`loss\W{0,4}[0-9]+\.[0-9]`)
	// barCount is tqdm's "463/1250 [02:19<", or "463it [02:19" where the total is not known.
	barCount = lazyregexp.New(`([0-9]{1,9})(?:/([0-9]{1,9})|it) \[[0-9:]+[<,]`)
)

var (
	// progressWords leave out the first letter, which may be a capital.
	progressWords = []string{"poch", "tep", "ter", "atch", "equest", "ample", "mage", "rame", "it/s", "s/it", "%|",
		"erved", "rocessed", "andled"}
	// resultWords are the lines with which a server, ComfyUI or a sampler finishes a request.
	resultWords = []string{`" 200`, "Prompt executed", "100%|"}
	// setupWords mark the progress of what comes before the first step.
	setupWords = []string{"load", "map", "tokeniz", "fetch", "captur", "filter", "split", "scan", "shard", "extract",
		"cach", "resolv", "b/s", "examples/s", "/health", "/metrics", "/ping"}
	errorWords = []string{"of memory", "allocate", "Traceback"}
)

// position is the epoch and the step that a line names.
type position struct {
	epoch, step       int
	hasEpoch, hasStep bool
}

// progress follows how far a job has come. Most lines of a log are steps, so it only keeps the last few, and reads
// them when an error comes.
type progress struct {
	unread []string
	// results counts finished requests. numbered is the last step or epoch that a line has named.
	results  int
	numbered position
	// isFarAlong says that the job has made many steps.
	isFarAlong bool
	// inFrame says that the last line named a file of a traceback, so that the next one is code.
	inFrame bool
}

// see takes a line of the log, in which a progress bar may have rewritten itself many times.
func (p *progress) see(line string) {
	if p.isFarAlong {
		return
	}
	if hasAny(line, resultWords) && !hasAny(strings.ToLower(line[:min(len(line), maxSign)]), setupWords) {
		p.results++
		p.isFarAlong = p.results >= manyResults
	}
	for part := range strings.SplitSeq(strings.TrimRight(line, "\r\n"), "\r") {
		p.seePart(part[:min(len(part), maxSign)])
	}
}

func (p *progress) seePart(line string) {
	isCode := p.inFrame
	p.inFrame = strings.Contains(line, `File "`)
	if isCode || p.inFrame {
		return
	}
	if hasAny(line, progressWords) && strings.ContainsAny(line, "0123456789") {
		p.unread = append(p.unread[max(0, len(p.unread)-recentLines+1):], line)
	}
	if hasAny(line, errorWords) {
		for _, text := range p.unread {
			p.isFarAlong = p.showsManySteps(strings.ToLower(text)) || p.isFarAlong
		}
		p.unread = nil
	}
}

// showsManySteps reads one line. A single "epoch: 100" may be a setting, so a number counts only after another one,
// beside a loss, or in a progress bar.
func (p *progress) showsManySteps(line string) bool {
	epoch, hasEpoch := findLastNumber(epochNumber, line)
	step, hasStep := findLastNumber(stepNumber, line)
	isTraining := hasEpoch || strings.Contains(line, "loss")
	if hasAny(line, setupWords) && !isTraining {
		return false
	}
	if served, _ := findLastNumber(servedCount, line); served >= manySteps {
		return true
	}
	if bars := barCount().FindAllStringSubmatch(line, -1); bars != nil {
		bar := bars[len(bars)-1]
		done, _ := strconv.Atoi(bar[1])
		mayBeSetup := bar[1] == bar[2] && !isTraining
		return epoch > 1 || (done >= manySteps && !mayBeSetup)
	}
	if !hasEpoch && !hasStep {
		return false
	}
	earlier := p.numbered
	p.numbered = position{epoch, step, hasEpoch, hasStep}
	isSameKind := earlier.hasEpoch == hasEpoch && earlier.hasStep == hasStep
	isCounting := isSameKind && earlier != p.numbered
	isLate := epoch > 1 || step >= manySteps
	return isLate && (isCounting || lossValue().MatchString(line))
}

func findLastNumber(re lazyregexp.Regexp, line string) (n int, found bool) {
	all := re().FindAllStringSubmatch(line, -1)
	if all == nil {
		return 0, false
	}
	n, _ = strconv.Atoi(all[len(all)-1][1]) // nine digits at most
	return n, true
}

// mayLeak reports whether tensors may have piled up: the job had made many steps, and neither fragmentation nor one
// large request explains the error. Servers fill the card with their cache on purpose.
func mayLeak(r outcome.Reading) bool {
	if !r.IsAfterManySteps || r.Remedy != "" || r.Where == outcome.AtLoading {
		return false
	}
	const largeRequest, muchUnused = 4, 6 // as parts of the memory in use, one in so many
	used := cmp.Or(r.Allocated, r.Total)
	if used == nil {
		return true
	}
	return orZero(r.Tried) < *used/largeRequest && orZero(outcome.UnusedPart(r)) < *used/muchUnused
}

const suggestLeak = "The job failed after many good steps, so it may keep tensors from earlier steps (a leak): " +
	"if torch.cuda.memory_allocated() grows, use .item() or .detach().cpu() on the losses and outputs that it keeps, " +
	"and if not, look for a larger input or use a smaller batch."
