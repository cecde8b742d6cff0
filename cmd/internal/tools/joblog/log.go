package joblog

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/proto"
)

// Log is what ReadLog found.
type Log struct {
	// Reading is the refusal that counts, Line where it begins (from 1; 0 where
	// no allocation failed).
	Reading outcome.Reading
	Line    int
	// Refusals counts the sentences of PyTorch's allocator; what one traceback
	// chains, and what is said twice in a row, counts once. First is the
	// earliest of them, FirstLine its line.
	Refusals  int
	First     outcome.Reading
	FirstLine int
	// Processes is how many processes or GPUs of one job were refused together, of
	// which Reading is the first; 0 or 1 for a single one.
	Processes int
	// WentOn is the line that shows that the run lived through the refusal; 0 where
	// none does.
	WentOn int
	// LivedThrough is the line of an earlier refusal that the run survived before it
	// failed in other words; 0 for none.
	LivedThrough int
	// EndedLater is the line of an end that names no refusal, after the run had lived
	// through this one; 0 for none.
	EndedLater int
	// HostKill is the line of a kill for host memory after this refusal, if the log leaves
	// open which of the two ended the job; 0 for none.
	HostKill int
	// Warning is the line of a warning about memory in a log without a failure, or of
	// the one that Reading comes from where the error in Line gives no reason; 0 for none.
	Warning int
	// NoGPU is set if the host's RAM ran out in a job that worked on the CPU.
	NoGPU NoGPU
	// Size is how many bytes were read, Odd how many of them no log has.
	Size, Odd int64
}

// Binary reports whether this was hardly a text at all.
func (l Log) Binary() bool { return l.Odd*10 > l.Size*3 }

const (
	// logWindow is how much compact text is looked at together, logOverlap how
	// much of it is looked at again with what follows: more than a sentence
	// and its traceback take.
	logWindow  = 512 << 10
	logOverlap = outcome.MaxSentence + 2*outcome.MaxTraceback
	// logPiece is how much of one line is taken at a time.
	logPiece = 64 << 10
	// cleanup is more lines than the traceback of a program's last duties takes.
	cleanup = 60
)

// ReadLog reads a log of any length in bounded memory. A text with one refusal
// reads as Read reads it. Of several sentences the last counts: a program may
// live through the earlier ones, and the last is what ended it. Where several
// processes of a job were refused together, the first of them counts, and so does
// the first of those that one traceback chains: the others are its aftermath. Whatever the length, sentences count before everything
// else, in the order that Read describes, unless the run went on and something
// else ended it.
//
// An error is the reader's.
func ReadLog(r io.Reader) (Log, error) {
	s := logScan{log: Log{Reading: outcome.Reading{Kind: outcome.KindNotOOM}}, line: 1}
	in := bufio.NewReaderSize(r, logPiece)
	for continued := false; ; {
		piece, err := in.ReadSlice('\n')
		s.add(string(piece), continued)
		switch continued = errors.Is(err, bufio.ErrBufferFull); {
		case err == nil || continued:
		case errors.Is(err, io.EOF):
			s.finish()
			return s.log, nil
		default:
			return s.log, fmt.Errorf("read the log: %w", err)
		}
	}
}

// finish decides what counts, once the whole log is read.
func (s *logScan) finish() {
	s.look(true)
	switch {
	case s.rank == 0 && s.around.complaint > 0:
		s.log.Reading, s.log.Line = outcome.Reading{Kind: outcome.KindUnrecognised}, s.around.complaint
	case s.rank > 0 && s.rank < outcome.RankSentence:
		s.log.Line = findWords(s.log.Reading.Kind, s.window, s.windowStarts)
		s.log.Reading.IsAfterManySteps = slices.ContainsFunc(s.windowStarts, func(start lineStart) bool {
			return start.line == s.log.Line && start.isFarAlong
		})
	}
	s.explainUnclearError()
	s.adoptWrappersRemedy()
	s.blameHAMi()
	if r := s.log.Reading; r.IsRefused() || r.IsWarning {
		s.endedByHost()
		s.endedLater()
		s.log.WentOn = s.around.life.wentOn(s.log.Line)
	}
	if r := &s.log.Reading; r.Where == outcome.InESMFold && r.Says != "" && s.around.skipped.Total() > 0 {
		*r, s.log.WentOn = s.around.skipped.Reading(), 0 // counted in the whole log; the advice says that it went on
	}
	s.dismissWarning()
	s.blameMissingGPU()
	s.log.Reading.Vendor, s.log.Reading.NoExpandable = s.around.vendor, s.around.clues.noExpandable
	s.log.Reading.Torch = s.log.Reading.Torch.EndAt(s.around.clues.torch)
	s.log.Reading.IsDistributed = s.around.isDistributed
}

// logScan is a log on its way through ReadLog.
type logScan struct {
	log  Log
	rank int
	text outcome.Folding
	// starts are the offsets in text.compact at which lines begin.
	starts []lineStart
	line   int // the next line's number
	// done is up to where sentences were sought, counted up to where tracebacks
	// and their links were counted since the last sentence.
	done, counted     int
	tracebacks, links int
	// window is the text in which words counted that are no sentence; where
	// they stand is sought once, at the end.
	window       string
	windowStarts []lineStart
	// around is what else happened beside the refusal that counts.
	around around
}

// around is the job that a refusal is in: the processes that were refused together
// with the one that counts, and whether the run went on.
type around struct {
	ranks ranks
	life  life
	// complaint is the first line that tells of a failure and names memory.
	complaint int
	// latest is the line of the last sentence, whether it counts or not.
	latest int
	// harmless is the first line that isHarmless.
	harmless int
	skipped  outcome.SkippedProteins
	clues    clues
	vendor   outcome.Vendor
	progress progress
	gpu      gpuAccess
	// isDistributed says that the job has several ranks.
	isDistributed bool
}

// lineStart is where a line begins; by is the process that wrote it, see speaker.
type lineStart struct {
	at, line, by int
	isFarAlong   bool // the job had made many steps
	past
}

func (s *logScan) add(piece string, continued bool) {
	s.log.Size += int64(len(piece))
	s.log.Odd += odd(piece)
	s.around.progress.see(piece)
	if !continued {
		piece = strings.ReplaceAll(piece, "\x00", "") // every second byte of UTF-16
		if s.around.harmless == 0 && outcome.IsHarmless(piece) {
			s.around.harmless = s.line
		}
		if strings.Contains(piece, "Failed (CUDA") {
			s.around.skipped.Count(outcome.Fold(piece).Compact)
		}
		if s.rank == 0 && s.around.complaint == 0 && outcome.Complains(piece) {
			s.around.complaint = s.line
		}
		s.starts = append(s.starts, lineStart{
			at: len(s.text.Compact), line: s.line, by: speaker(piece),
			isFarAlong: s.around.progress.isFarAlong, past: s.around.life.past,
		})
		s.around.isDistributed = s.around.isDistributed || hasAny(piece, outcome.DistributedWords)
		s.around.life.see(piece, s.line)
		s.around.clues.see(piece, s.line, &s.around.life)
	}
	linesBefore := len(s.text.Lines)
	s.text.Add(piece, continued)
	for _, text := range s.text.Lines[linesBefore:] {
		s.around.gpu.see(text, s.line)
	}
	s.line += strings.Count(piece, "\n")
	if len(s.text.Compact) >= logWindow {
		s.look(false)
	}
}

// look reads the window, and lets go of all but its end unless it is the last.
func (s *logScan) look(last bool) {
	f := s.text.Folded()
	if s.around.vendor == outcome.NVIDIA {
		s.around.vendor = outcome.FindVendor(f)
	}
	s.findGPUFaults(f)
	end := len(f.Compact)
	if !last {
		end -= outcome.MaxSentence
	}
	found := s.sentences(f.Compact, end)
	if !found && s.rank < outcome.RankSentence {
		if r, rank := outcome.ReadOthers(f); rank > 0 && rank >= s.rank {
			s.log.Reading, s.rank = r, rank
			s.window, s.windowStarts = f.Compact, slices.Clone(s.starts)
		}
	}
	if !last {
		s.slide(len(f.Compact) - logOverlap)
	}
}

// sentences reads those that begin before end.
func (s *logScan) sentences(text string, end int) (found bool) {
	sought := outcome.Mentions{Text: text}
	for s.done < end {
		start, stop := sought.Next(s.done)
		if start < 0 || start >= end {
			s.done = end
			break
		}
		s.done = stop
		if one, ok := outcome.ReadSentence(text[:start], text[start:stop]); ok {
			s.count(text, start)
			line := s.startAt(start)
			one.IsAfterManySteps = line.isFarAlong
			one.IsLaterRankOnGPU0 = line.by > 1 && card(text[start:stop]) == -1
			if line.by == 0 {
				line.by = card(text[start:stop])
			}
			s.take(one, line, s.links > 0 && s.links == s.tracebacks)
			s.links, s.tracebacks = 0, 0
			found = true
		}
	}
	s.count(text, end)
	return found
}

// count counts up to a place. Where every traceback since the last sentence is
// linked to the one before it, all are one chain.
func (s *logScan) count(text string, to int) {
	if to <= s.counted {
		return
	}
	between := text[s.counted:to]
	s.counted = to
	s.tracebacks += strings.Count(between, "traceback(mostrecentcalllast)")
	s.links += strings.Count(between, "duringhandlingoftheaboveexception") + strings.Count(between, "theaboveexceptionwasthedirectcause")
}

// take makes a sentence the one that counts, unless it is the same again or the
// aftermath of the one before.
func (s *logScan) take(r outcome.Reading, from lineStart, chained bool) {
	first := s.log.Refusals == 0
	before := s.log.Reading
	s.around.latest = from.line
	chained = chained || !first && from.cleansUpAfter(s.log.Line) && from.line-from.closing <= cleanup
	switch {
	case !first && (sameNumbers(before, r) || s.around.ranks.repeats(r, from)):
		return
	case !first && chained && (before.Total != nil || r.Total == nil):
		return
	case !first && before.Total != nil && r.Total == nil && !chained:
		s.log.Refusals++ // it says less than one that is complete
		return
	case !first && s.around.ranks.together(r, from) && (before.Total != nil || r.Total == nil):
		s.log.Refusals++
		s.log.Processes = len(s.around.ranks.refused)
		return
	}
	if first {
		s.log.First, s.log.FirstLine = r, from.line
	}
	s.around.ranks.begin(r, from)
	s.log.Processes = 1
	if !chained || first {
		s.log.Refusals++
	}
	s.log.Reading, s.log.Line, s.rank = r, from.line, outcome.RankSentence
}

// slide lets go of the text before a place, at the beginning of a line if one
// is near.
func (s *logScan) slide(at int) {
	i := max(0, s.startBefore(at))
	if i < len(s.starts) && s.starts[i].at < at && at-s.starts[i].at < logOverlap {
		at = s.starts[i].at
	}
	s.text.Compact = append(s.text.Compact[:0], s.text.Compact[at:]...)
	s.text.Lines = s.text.Lines[:0]
	s.starts = append(s.starts[:0], s.starts[i:]...)
	for j := range s.starts {
		s.starts[j].at = max(0, s.starts[j].at-at)
	}
	s.done, s.counted = max(0, s.done-at), max(0, s.counted-at)
}

// startBefore is the index of the line that holds an offset.
func (s *logScan) startBefore(at int) int {
	return sort.Search(len(s.starts), func(i int) bool { return s.starts[i].at > at }) - 1
}

func (s *logScan) startAt(at int) lineStart {
	if i := s.startBefore(at); i >= 0 {
		return s.starts[i]
	}
	return lineStart{line: 1}
}

// findWords is near where words that are no sentence stand: the first line of
// their window that reads as that kind, or else its first line.
func findWords(kind, window string, starts []lineStart) int {
	for i, start := range starts {
		end := len(window)
		if i+1 < len(starts) {
			end = starts[i+1].at
		}
		if r, rank := outcome.ReadOthers(outcome.Folded{Compact: window[start.at:end]}); rank > 0 && r.Kind == kind {
			return start.line
		}
	}
	return starts[0].line
}

func sameNumbers(a, b outcome.Reading) bool {
	same := func(x, y *proto.Bytes) bool { return x == y || x != nil && y != nil && *x == *y }
	return a.Kind == b.Kind && same(a.Tried, b.Tried) && same(a.Total, b.Total) && same(a.Free, b.Free) &&
		same(a.Allocated, b.Allocated) && same(a.Reserved, b.Reserved) && same(a.Allowed, b.Allowed)
}

// odd counts the bytes that no log has. A zero byte is none: it is every second
// one in UTF-16.
func odd(text string) int64 {
	n := int64(0)
	for i, r := range text {
		switch {
		case r == utf8.RuneError:
			if _, size := utf8.DecodeRuneInString(text[i:]); size == 1 {
				n++
			}
		case r < ' ' && r != 0 && r != '\t' && r != '\n' && r != '\r' && r != 0x1b, r == 0x7f:
			n++
		}
	}
	return n
}
