package joblog

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

// This file finds what ended a job that did not end with its out-of-memory error.

// linesFrom returns the lines from a number on, as far as they are still in the window.
func (s *logScan) linesFrom(line int) (text string, starts []lineStart) {
	i := slices.IndexFunc(s.starts, func(start lineStart) bool { return start.line >= line })
	if i < 0 {
		return "", nil
	}
	return string(s.text.Compact[s.starts[i].at:]), s.starts[i:]
}

// endedByHost lets the host's refusal count where the run had lived through the GPU's.
// If that is unclear, a kill for host memory is only noted.
func (s *logScan) endedByHost() {
	life, from := s.around.life, 0
	life.ended = 0
	last := max(s.log.Line, s.around.latest)
	onGPU := strings.HasPrefix(s.log.Reading.Kind, outcome.KindOOM)
	switch {
	case life.wentOn(s.log.Line) > 0:
		from = max(life.steps[2], last)
	case life.handled >= last && onGPU:
		from = life.handled
	default:
		text, starts := s.linesFrom(last)
		if r, ok := outcome.ReadHostWording(outcome.Folded{Compact: text}); ok && onGPU &&
			r.Kind == outcome.KindHostOOMKill {
			s.log.HostKill = findWords(r.Kind, string(s.text.Compact), starts)
		}
		return
	}
	text, starts := s.linesFrom(from)
	readers := []func(outcome.Folded) (outcome.Reading, bool){outcome.ReadHostWording, outcome.ReadHostAllocation}
	for _, reader := range readers {
		if r, ok := reader(outcome.Folded{Compact: text}); ok {
			s.endedBy(r, starts)
			return
		}
	}
	// A launcher also kills a job after an error, and a scheduler at its time limit.
	hasOtherError := life.failed > from && life.failed != life.killed
	if onGPU && life.killed > from && !hasOtherError && !(outcome.Folded{Compact: text}).Has(outcome.OtherEnds...) {
		s.log.Reading, s.log.LivedThrough, s.log.Line = outcome.Reading{Kind: outcome.KindHostOOMKill}, s.log.Line,
			life.killed
	}
}

// endedLater looks at what ended a run that had recovered from every sentence.
func (s *logScan) endedLater() {
	life := s.around.life
	if s.rank != outcome.RankSentence || s.log.LivedThrough > 0 || life.recovered < s.around.latest ||
		life.ended <= life.steps[2] {
		return
	}
	text, starts := s.linesFrom(life.steps[2] + 1)
	if r, _ := outcome.ReadOthers(outcome.Folded{Compact: text}); r.IsRefused() {
		s.endedBy(r, starts)
	} else if starts != nil {
		s.log.EndedLater = life.ended
	}
}

// endedBy lets words in the last lines count in place of an earlier refusal.
func (s *logScan) endedBy(r outcome.Reading, lines []lineStart) {
	s.log.Reading, s.log.LivedThrough = r, s.log.Line
	s.log.Line = findWords(r.Kind, string(s.text.Compact), lines)
}

// adoptWrappersRemedy gives PyTorch's error the advice of a program that caught it.
func (s *logScan) adoptWrappersRemedy() {
	text, starts := s.linesFrom(s.log.Line - nearby)
	if s.rank != outcome.RankSentence || len(starts) == 0 || starts[0].line > s.log.Line {
		return
	}
	// Several processes may print their tracebacks between the two errors.
	following := outcome.Folded{Compact: text[:min(len(text), 8*outcome.MaxTraceback)]}
	if wrapper, ok := outcome.ReadWording(following, outcome.WrapperWordings); ok {
		s.log.Reading.Remedy = wrapper.Says
	}
}
