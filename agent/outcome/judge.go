package outcome

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	// slack is what separates "the sum reaches the limit" from "well under
	// it". Sums of printed numbers are off by several roundings (5.4 MB each
	// for GiB), and the allocator asks for whole segments of 2 or 20 MiB.
	slack = 64 * proto.MiB
	// MaxContext is more than any context with its libraries was seen to take
	// (1.7 GiB): memory beyond it that nobody is named for is someone else's.
	MaxContext = 2 * proto.GiB
)

// kind judges a sentence by its numbers.
func (s sentence) kind() string {
	switch {
	case s.bogus:
		return KindBogus
	case s.Allowed != nil:
		return s.cappedKind()
	case s.xpu && orZero(s.Tried) >= 4*proto.GiB && s.Total != nil && *s.Tried+orZero(s.Reserved) < *s.Total:
		return KindEnvFault
	case s.Allocated != nil && s.Total != nil && (*s.Allocated > *s.Total || orZero(s.Reserved) > *s.Total+slack):
		return KindHostSpill
	case s.HadRoom(s.UnusableFree()):
		return KindFreeExceedsTried
	case s.Allocated == nil, s.mayBeOwnCache():
		return KindTruncated
	case s.fitsWithoutOthers():
		return KindOtherTenant
	case s.unaccounted():
		return KindUnaccounted
	}
	return KindOOM
}

// HadRoom reports whether the request and some spare memory surely fitted into the free memory.
// Sizes are printed with two decimals, so one in GiB may be off by 5 MiB.
func (r Reading) HadRoom(spare proto.Bytes) bool {
	printingError := func(size proto.Bytes) proto.Bytes {
		if size < proto.GiB {
			return 0
		}
		return Rounding
	}
	return r.Free != nil && r.Tried != nil && *r.Free-printingError(*r.Free) >= *r.Tried+printingError(*r.Tried)+spare
}

// cappedKind judges a sentence that names a cap. The cap binds when the card
// had room, and when the sum reaches it; only a sum well under it, on a card
// without room, is the fault of others.
func (s sentence) cappedKind() string {
	if s.Free == nil || s.HadRoom(s.UnusableFree()) {
		return KindAtCap
	}
	if s.leastReserved()+orZero(s.Tried)+slack >= *s.Allowed {
		return KindAtCap
	}
	if s.Allocated == nil || s.mayBeOwnCache() {
		return KindTruncated
	}
	if s.fitsWithoutOthers() || s.unaccounted() {
		return KindOtherTenant
	}
	return KindOOM
}

// others is what the named processes hold, this one left out.
func (s sentence) others() proto.Bytes {
	var total proto.Bytes
	self := s.findSelf()
	for i, held := range s.processes {
		if i != self {
			total += held
		}
	}
	return total
}

// leastReserved returns what the allocator reserved or, if the sentence was cut off before that, what its tensors held.
func (s sentence) leastReserved() proto.Bytes { return orZero(cmp.Or(s.Reserved, s.Allocated)) }

// findSelf returns this process's place among the named ones, or -1. In a container it is named
// by an id that it does not know itself. It is the smallest that holds what the allocator
// reserved. That one may hold more than a context beside it, but only if the named processes
// account for so much of the card that this one must be among them.
func (s sentence) findSelf() int {
	if s.Own != nil {
		return -1
	}
	self := -1
	reserved := s.leastReserved()
	var listed proto.Bytes
	for i, held := range s.processes {
		listed += held
		// The only process may hold less, if vLLM has put a pool to sleep.
		if (held+2*Rounding >= reserved || len(s.processes) == 1) && (self < 0 || held < s.processes[self]) {
			self = i
		}
	}
	if reserved == 0 || self < 0 {
		return -1
	}
	mustBeListed := s.Total != nil && s.Free != nil && *s.Total-*s.Free-listed < reserved+LeastContext
	if held := s.processes[self]; mustBeListed || held >= reserved && held <= reserved+MaxContext {
		return self
	}
	return -1
}

// mayBeOwnCache reports whether memory that seems to be others' may be this process's, because the sentence was cut
// off before it says how much the allocator had cached.
func (s sentence) mayBeOwnCache() bool {
	if s.Reserved != nil || s.Own != nil || s.findSelf() >= 0 {
		return false
	}
	atCap := s
	atCap.Reserved = s.Allowed // the cache cannot grow beyond it
	if s.Allowed != nil && atCap.unaccounted() {
		return false
	}
	couldBeSelf := func(held proto.Bytes) bool { return held >= s.leastReserved() }
	return s.unaccounted() || slices.ContainsFunc(s.processes, couldBeSelf)
}

func (s sentence) fitsWithoutOthers() bool {
	others := s.others()
	return others > 0 && s.Free != nil && s.Tried != nil && *s.Free+others >= *s.Tried
}

// unaccounted reports whether more than half of the card, and more than any
// context, is held by nobody that the sentence names.
func (s sentence) unaccounted() bool {
	free := cmp.Or(s.Free, s.Tried) // what was refused was not free
	if s.Total == nil || free == nil || s.Allocated == nil {
		return false
	}
	held := max(orZero(s.Own), orZero(s.Reserved), *s.Allocated) + *free
	for _, p := range s.processes {
		held += p
	}
	missing := *s.Total - held
	return missing > *s.Total/2 && missing > MaxContext
}
