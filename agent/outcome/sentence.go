package outcome

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/proto"
)

// sentence is what PyTorch's caching allocator says when it gives up, in any of
// its generations: the numbers moved, what each is called did not.
type sentence struct {
	Reading
	// processes is what each process that is named by its id holds (this one
	// may be among them).
	processes []proto.Bytes
	// bogus says that the size asked for is no size, xpu that an Intel GPU refused.
	bogus, xpu bool
}

// maxMentions bounds how many times a text's words are looked at: a log that
// repeats them without end says nothing new.
const maxMentions = 1024

// MaxSentence is how much compact text after its beginning belongs to a
// sentence; lists of processes make it long.
const MaxSentence = 16 << 10

// Compact text: no white space, lower case.
var (
	sTried     = lazyregexp.New(`^triedtoallocate` + sizeText)
	sTotal     = lazyregexp.New(`(?:totalcapaci?tyof` + sizeText + `|` + sizeText + `totalcapaci?ty)`)
	sFree      = lazyregexp.New(sizeText + `(?:is)?free|ofwhich` + sizeText)
	sAllocated = lazyregexp.New(`(?:oftheallocatedmemory` + sizeText + `|` + sizeText + `alreadyallocated|mpsallocated:` + sizeText + `)`)
	sReserved  = lazyregexp.New(sizeText + `reserved`)
	sUnused    = lazyregexp.New(sizeText + `(?:isreserved|cached)`)
	sAllowed   = lazyregexp.New(`(?:` + sizeText + `allowed|maxallowed:` + sizeText + `)`)
	sOwn       = lazyregexp.New(`thisprocesshas` + sizeText + `memoryinuse`)
	sProcess   = lazyregexp.New(`process[0-9]+has` + sizeText + `memoryinuse`)
	sInPools   = lazyregexp.New(sizeText + `allocatedinprivatepools`)
	sOther     = lazyregexp.New(`otherallocations:` + sizeText)
	sMPS       = lazyregexp.New(`mpsbackendoutofmemory\([^)]{0,200}\)\.?$`)
)

// People shorten a sentence by hand, as in "(GPU 0; 23.52 GiB total; 0 bytes free)". Such words count only
// in a list right after the request, since the lines after a cut sentence can speak of other memory.
const afterRequest = `^triedtoallocate[0-9.]+[a-z]+[.,;]?\(?(?:(?:gpu|device|cuda):?[0-9]+[,;:])?` +
	`(?:[a-z:=]{0,12}[0-9][0-9.]*[a-z]{2,24}[,;]){0,4}?`

var (
	shortTotal = lazyregexp.New(afterRequest + `(?:` + sizeText + `(?:in)?total(?:[^:=]|$)|(?:total|capacity)[:=]?` +
		sizeText + `)`)
	shortFree = lazyregexp.New(afterRequest + `free[:=]?` + sizeText)
	// cutAtDevice is how PyTorch 2.3 ends: it prints the number of GPU 0 as a zero byte.
	cutAtDevice = lazyregexp.New(`^triedtoallocate` + sizeText + `\.gpu`)
)

// readShortened fills in the card's memory from a sentence that is not in PyTorch's own words.
func (s *sentence) readShortened(text string) {
	if s.Total != nil {
		return
	}
	s.Total, _ = find(shortTotal, text)
	if s.Free == nil {
		s.Free, _ = find(shortFree, text)
	}
	s.CutAtDevice = s.Total == nil && s.Free == nil && cutAtDevice().MatchString(text)
}

// findSentence returns the text's sentence: the first that names the card's
// total, as later ones are often the aftermath, else the first.
func findSentence(f Folded) (sentence, bool) {
	var first sentence
	found := false
	sought, from := Mentions{Text: f.Compact}, 0
	for range maxMentions {
		start, end := sought.Next(from)
		if start < 0 {
			break
		}
		s, ok := parseSentence(f.Compact[:start], f.Compact[start:end])
		if ok && s.Total != nil {
			return s, true
		}
		if ok && !found {
			first, found = s, true
		}
		from = end
	}
	return first, found
}

// ReadSentence reads the text of one of the Mentions; before is what leads to it. It returns false if nothing there
// says that the device's memory was refused.
func ReadSentence(before, text string) (Reading, bool) {
	s, ok := parseSentence(before, text)
	if !ok {
		return Reading{}, false
	}
	return s.reading(), true
}

// reading is what the sentence says, judged.
func (s sentence) reading() Reading {
	s.Kind = s.kind()
	s.Peers = s.findEqualProcesses()
	if self := s.findSelf(); self >= 0 {
		s.Own = &s.processes[self]
	}
	if s.Kind == KindEnvFault {
		s.Says = "By default, Intel GPUs allow no single block of 4 GiB or more, however much memory is free{}. Set " +
			"UR_L0_ENABLE_RELAXED_ALLOCATION_LIMITS=1, or make the largest tensor smaller."
	}
	return s.Reading
}

// Mentions finds the beginnings of a text's sentences one after the other. It
// keeps where the next of each word is, so that a text is gone through once,
// however many there are: a log of cut sentences names one word on every line
// and the other nowhere.
type Mentions struct {
	Text         string
	tried, total mention
}

// mention is where a word is next, -1 for nowhere; known once it was sought.
// looked is how many bytes were gone through for it.
type mention struct {
	found  int
	known  bool
	looked int
}

// after is where a word is first at or behind a place, -1 for nowhere. Places
// only grow.
func (m *mention) after(text, word string, at int) int {
	if !m.known || m.found >= 0 && m.found < at {
		m.known, m.found = true, strings.Index(text[at:], word)
		if m.found < 0 {
			m.looked += len(text) - at
			return -1
		}
		m.looked += m.found + len(word)
		m.found += at
	}
	return m.found
}

// Next finds the first beginning of a sentence at or behind a place, -1 for
// none, and where it ends at the latest. A text may have lost its beginning ("GPU 0
// has a total capacity of"). Places only grow.
func (m *Mentions) Next(from int) (start, end int) {
	const tried, total = "triedtoallocate", "totalcapac"
	start = m.tried.after(m.Text, tried, from)
	headless := m.total.after(m.Text, total, from)
	switch {
	case start < 0 && headless < 0:
		return -1, -1
	case start < 0 || headless >= 0 && headless < start:
		start = max(from, headless-32) // the older form has the number before the words
		end = headless + len(total)
	default:
		end = start + len(tried)
	}
	if next := m.tried.after(m.Text, tried, end); next >= 0 {
		end = next
	} else {
		end = len(m.Text)
	}
	return start, min(end, start+MaxSentence)
}

// parseSentence reads one sentence; before is the text that leads to it. It is
// not ok where nothing says that the device's memory was refused.
func parseSentence(before, text string) (s sentence, ok bool) {
	frames := lastTraceback(before)
	if s.Where = whereSentence(frames); s.Where == "" {
		s.Remedy = serverRemedy(frames)
	}
	s.IsOnWindows = windowsPath().MatchString(frames)
	before = before[max(0, len(before)-240):]
	if strings.HasSuffix(before, "you") { // "you tried to allocate": the host's allocator
		return s, false
	}
	if mps := sMPS().FindString(before); mps != "" {
		text += mps
	} else if !strings.HasSuffix(before, "outofmemory.") && !strings.Contains(text, "totalcapac") {
		return s, false
	}
	s.xpu = strings.HasSuffix(before, "xpuoutofmemory.") || strings.Contains(before, "cannotallocatememoryblockwithsizelargerthan")
	if !s.xpu { // Intel's extension kept the old wording
		s.Torch = findReleases(before, text)
	} else if oldForm().MatchString(text) {
		s.Torch.newest = sinceExpandableOnIntel - 1
	}
	var huge bool
	s.Tried, huge = find(sTried, text)
	s.bogus = huge || strings.HasPrefix(text, "triedtoallocatemorethan")
	s.Total, _ = find(sTotal, text)
	s.Free, _ = find(sFree, text)
	s.readShortened(text)
	s.Allocated, _ = find(sAllocated, text)
	s.Allowed, _ = find(sAllowed, text)
	s.Own, _ = find(sOwn, text)
	s.InPools, _ = find(sInPools, text)
	if other, _ := find(sOther, text); other != nil && s.Allocated != nil && !s.bogus {
		s.Says = "PyTorch reached its memory limit on this Mac{}. Tensors use " + s.Allocated.InUnits() +
			", and Metal's other allocations for this process, such as cached graphs, use " +
			other.InUnits() + ". Use a smaller batch; if the other allocations grow, call torch.mps.empty_cache() between steps and pad inputs to a few fixed shapes."
	}
	if s.Reserved, _ = find(sReserved, text); s.Reserved == nil {
		unused, _ := find(sUnused, text)
		s.Reserved = sum(s.Allocated, unused)
	}
	for _, m := range sProcess().FindAllStringSubmatch(text, 1024) {
		if held, _ := ParseSize(m[1], m[2]); held != nil {
			s.processes = append(s.processes, *held)
		}
	}
	return s, true
}

// find parses the first size that the expression matches; its groups come in
// pairs of digits and unit, of which one pair matches.
func find(re lazyregexp.Regexp, text string) (size *proto.Bytes, huge bool) {
	m := re().FindStringSubmatch(text)
	for i := 1; i+1 < len(m); i += 2 {
		if m[i] != "" {
			return ParseSize(m[i], m[i+1])
		}
	}
	return nil, false
}
