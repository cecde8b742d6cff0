package outcome

import (
	"slices"
	"strings"
)

// This file finds what ended a job that did not end with its out-of-memory error.

// linesFrom returns the lines from a number on, as far as they are still in the window.
func (s *logScan) linesFrom(line int) (text string, starts []lineStart) {
	i := slices.IndexFunc(s.starts, func(start lineStart) bool { return start.line >= line })
	if i < 0 {
		return "", nil
	}
	return string(s.text.compact[s.starts[i].at:]), s.starts[i:]
}

// endedByHost lets the host's refusal count where the run had lived through the GPU's.
// If that is unclear, a kill for host memory is only noted.
func (s *logScan) endedByHost() {
	life, from := s.around.life, 0
	life.ended = 0
	last := max(s.log.Line, s.around.latest)
	onGPU := strings.HasPrefix(s.log.Reading.Kind, KindOOM)
	switch {
	case life.wentOn(s.log.Line) > 0:
		from = max(life.steps[2], last)
	case life.handled >= last && onGPU:
		from = life.handled
	default:
		text, starts := s.linesFrom(last)
		if r, ok := readHostWording(folded{compact: text}); ok && onGPU && r.Kind == KindHostOOMKill {
			s.log.HostKill = findWords(r.Kind, string(s.text.compact), starts)
		}
		return
	}
	text, starts := s.linesFrom(from)
	for _, reader := range []func(folded) (Reading, bool){readHostWording, readHostAllocation} {
		if r, ok := reader(folded{compact: text}); ok {
			s.endedBy(r, starts)
			return
		}
	}
	// A launcher also kills a job after an error, and a scheduler at its time limit.
	hasOtherError := life.failed > from && life.failed != life.killed
	if onGPU && life.killed > from && !hasOtherError && !(folded{compact: text}).has(otherEnds...) {
		s.log.Reading, s.log.LivedThrough, s.log.Line = Reading{Kind: KindHostOOMKill}, s.log.Line, life.killed
	}
}

// endedLater looks at what ended a run that had recovered from every sentence.
func (s *logScan) endedLater() {
	life := s.around.life
	if s.rank != rankSentence || s.log.LivedThrough > 0 || life.recovered < s.around.latest || life.ended <= life.steps[2] {
		return
	}
	text, starts := s.linesFrom(life.steps[2] + 1)
	if r, _ := readOthers(folded{compact: text}); r.refused() {
		s.endedBy(r, starts)
	} else if starts != nil {
		s.log.EndedLater = life.ended
	}
}

// endedBy lets words in the last lines count in place of an earlier refusal.
func (s *logScan) endedBy(r Reading, lines []lineStart) {
	s.log.Reading, s.log.LivedThrough = r, s.log.Line
	s.log.Line = findWords(r.Kind, string(s.text.compact), lines)
}
