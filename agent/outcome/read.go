package outcome

import (
	"slices"
	"strings"
)

// Read says what kind of text this is, and the numbers in it. It accepts any
// bytes: log prefixes, line wraps inside words, comment marks, control bytes,
// sentences cut short. Of a text longer than 1 MiB it reads the two ends.
//
// Where a text holds several kinds, the one with the most evidence wins: a
// refused allocation with sizes, other allocators, an out-of-memory without
// sizes, a broken machine, an error that may hide one, the host.
func Read(text string) Reading {
	f := Fold(text)
	r := readFolded(text, f)
	r.Vendor, r.NoExpandable = FindVendor(f), f.Has(SoftFaults...)
	r.IsDistributed = hasAny(bothEnds(text), DistributedWords)
	return r
}

func readFolded(text string, f Folded) Reading {
	if s, ok := findSentence(f); ok {
		return s.reading()
	}
	r, rank := ReadOthers(f)
	if rank == 0 {
		for line := range strings.Lines(bothEnds(text)) {
			if Complains(line) {
				return Reading{Kind: KindUnrecognised}
			}
		}
	}
	return r
}

// Ranks order what may be read in parts of one text that is too long to be
// looked at as a whole: the higher is the better evidence, 0 is none.
const (
	RankSentence   = 100
	rankAllocators = 50
	rankWarning    = 3
)

// ReadOthers reads a text without a sentence of PyTorch's allocator.
func ReadOthers(f Folded) (r Reading, rank int) {
	for i, reader := range []func(Folded) (Reading, bool){
		readESMFold, readFailedStart, readRejected, readAsync, readNCCL, readXLA, readTF, readOther, readDeviceWording,
		ReadHostWording, ReadHostAllocation,
		readUnknownOption,
	} {
		if r, ok := reader(f); ok {
			return r, rankAllocators - i
		}
	}
	kind, rank := wordsKind(f)
	if r, ok := readEnvFault(f, kind); ok {
		return r, rank
	}
	if rank < rankWarning {
		if r, ok := readWarning(f); ok {
			return r, rankWarning
		}
	}
	return Reading{Kind: kind, Where: whereKind(kind, f)}, rank
}

// wordsKind is the kind of a text in which no number counts, and its rank.
func wordsKind(f Folded) (kind string, rank int) {
	switch {
	case f.Has(killWords...), oomKilled(f):
		return KindHostOOMKill, 11
	case deviceOOM(f), refusedByAsyncBackend(f), f.Has("gotanoom,unloading"):
		return KindNoSize, 10
	case f.Has(signalWords...) && !f.Has(OtherEnds...):
		return KindHostOOMKill, 9
	case f.Has(badOptions...):
		return KindEnvFault, 8
	case (f.Has(maybeWords...) || failedInCompiledCode(f)) && !hardFault(f),
		f.Has("internalassertfailedat") && maybeAssert().MatchString(f.Compact):
		return KindMaybe, 7
	case hardFault(f):
		return KindEnvFault, 6
	case f.Has(hostWords...) ||
		f.Has("memoryerror") && (memoryError().MatchString(f.Compact) || slices.Contains(f.lines, "MemoryError")):
		return KindHostOOM, 5
	case killed(f) && !f.Has(OtherEnds...):
		return KindHostOOMKill, 4
	case f.Has(SoftFaults...):
		return KindEnvFault, 2
	case unknownRefusal(f):
		return KindUnrecognised, 1
	}
	return KindNotOOM, 0
}

// killed reports whether a line says so in the shell's words, or a code does.
func killed(f Folded) bool {
	isKillLine := func(line string) bool { return strings.Contains(line, "Killed") && KillLine().MatchString(line) }
	return slices.ContainsFunc(f.lines, isKillLine) || f.Has("137", "247", "-9") && killCode().MatchString(f.Compact) ||
		f.Has("sigkill")
}
