package outcome

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// Other allocators, in compact text.
var (
	aAllocated = lazyregexp.New(`currentlyallocated:` + sizeText)
	aRequested = lazyregexp.New(`requested:` + sizeText)
	aLimit     = lazyregexp.New(`devicelimit:` + sizeText)
	aFree      = lazyregexp.New(`free\(accordingtocuda\):` + sizeText)
	aAllowed   = lazyregexp.New(`pytorchlimit(?:\([^)]{0,80}\))?:` + sizeText)

	rRequested = lazyregexp.New(`requestedsize:` + sizeText)

	nTried   = lazyregexp.New(`failedtocuda[a-z]{1,24}?([0-9]+)(bytes)`)
	nFailure = lazyregexp.New(`cudafailure[0-9]{0,4}'?outofmemory`)

	// Raw bytes in parentheses win over a rounded size before them.
	rawBytes = lazyregexp.New(`^\(?(?:roundedto)?([0-9]+)(bytes|b|\))`)
	xTried   = lazyregexp.New(`(?:outofmemory(?:whiletryingtoallocate|allocating|tryingtoallocate)|failedtoallocate(?:requestfor)?|attemptingto(?:allocate|reserve)|ranoutofmemorytryingtoallocate)` + looseSize)
	xFree    = lazyregexp.New(`thatwasnotpossible\.thereare` + looseSize + `free`)
	tDevice  = lazyregexp.New(`gpu_[0-9]+_bfc`)
	tTried   = lazyregexp.New(`(?:ranoutofmemorytryingtoallocate|failedtoalloc(?:ate)?|allocatememoryforrequestedbufferofsize)` + looseSize + `?`)

	oTried     = lazyregexp.New(`(?:outofmemoryallocating|cannotallocate)([0-9,]+(?:\.[0-9]+)?)(bytes|[kmgt]i?b)`)
	oAllocated = lazyregexp.New(`(?:allocatedsofar:([0-9,]+)(bytes)|` + sizeText + `memoryhasbeenallocated)`)
	oAllowed   = lazyregexp.New(`limitsetto:([0-9,]+)(bytes)`)
	oFree      = lazyregexp.New(`availablememoryisonly` + sizeText)
)

// readAsync reads the table of backend cudaMallocAsync. It keeps no account of
// what the driver's pool reserves.
func readAsync(f Folded) (Reading, bool) {
	if !f.Has("wouldexceedallowedmemory") {
		return Reading{}, false
	}
	r := Reading{Kind: KindAsyncBackend}
	r.Allocated, _ = find(aAllocated, f.Compact)
	r.Tried, _ = find(aRequested, f.Compact)
	r.Total, _ = find(aLimit, f.Compact)
	r.Free, _ = find(aFree, f.Compact)
	r.Allowed, _ = find(aAllowed, f.Compact)
	return r, true
}

func readNCCL(f Folded) (Reading, bool) {
	if f.Has("failedtocudahostalloc") && !f.Has("failedtocudacalloc", "failedtocudamalloc") {
		return Reading{}, false // pinned memory, which is the host's
	}
	calloc := f.Has("ncclwarnfailedtocuda") && !f.Has("cudafailure")
	if !calloc && (!f.Has("cudafailure") || !nFailure().MatchString(f.Compact)) {
		return Reading{}, false
	}
	r := Reading{Kind: KindNCCL}
	r.Tried, _ = find(nTried, f.Compact)
	return r, true
}

func readXLA(f Folded) (Reading, bool) {
	exhausted := f.Has("resource_exhausted", "resourceexhausted:", "xlaruntimeerror", "jaxruntimeerror")
	if !exhausted || f.Has("oomwhenallocatingtensor") {
		return Reading{}, false
	}
	if m := xTried().FindStringSubmatchIndex(f.Compact); m != nil {
		r := Reading{Kind: KindXLA}.tried(f.Compact, m)
		r.Free, _ = find(xFree, f.Compact)
		return r, true
	}
	if f.Has("outofmemoryallocating", "outofmemorywhiletrying", "ranoutofmemoryinmemoryspace",
		"resource_exhausted:outofmemory", "resourceexhausted:outofmemory", "resource_exhausted:failedtoallocate") {
		return Reading{Kind: KindXLA}, true
	}
	return Reading{}, false
}

func readTF(f Folded) (Reading, bool) {
	if f.Has("host_bfc)ranout", "cpu_bfc)ranout", "byallocatorcpu", "byallocatormklcpu") &&
		!tDevice().MatchString(f.Compact) {
		return Reading{}, false
	}
	bfc := f.Has("_bfc)ranoutofmemory", "ranoutofmemorytryingtoallocate", "bfcarena", "bfc_arena")
	device := f.Has("fromdevice:cuda_error_out_of_memory", "fromdevice:cudaerror")
	if !bfc && !device && !f.Has("oomwhenallocatingtensor", "resourceexhaustederror:failedtoallocatememory",
		"failedtoallocatememory[op:") {
		return Reading{}, false
	}
	r := Reading{Kind: KindTF}
	if m := tTried().FindStringSubmatchIndex(f.Compact); m != nil && m[2] >= 0 {
		r = r.tried(f.Compact, m)
	}
	return r, true
}

// tried adds the size that groups one and two of a match hold, or the raw bytes
// that follow it. What is no size makes the request bogus.
func (r Reading) tried(text string, m []int) Reading {
	var huge bool
	if raw, _ := find(rawBytes, text[m[1]:]); raw != nil && text[m[1]] == '(' {
		r.Tried = raw
		return r
	}
	unit := "bytes"
	if m[4] >= 0 {
		unit = text[m[4]:m[5]]
	}
	if r.Tried, huge = ParseSize(text[m[2]:m[3]], unit); huge {
		r.Kind = KindBogus
	}
	return r
}

// readRejected reads the words of PyTorch 2.12 for a request that it refuses
// without trying, because of a cap in the allocator's own settings.
func readRejected(f Folded) (Reading, bool) {
	if !f.Has("preemptivelyrejected") || !f.Has("outofmemory") {
		return Reading{}, false
	}
	r := Reading{Kind: KindAtCap}
	r.Tried, _ = find(rRequested, f.Compact)
	return r, true
}

// readOther reads the sentences of CuPy and PaddlePaddle.
func readOther(f Folded) (Reading, bool) {
	if !f.Has("outofmemoryallocating") && !f.Has("outofmemoryerrorongpu") {
		return Reading{}, false
	}
	text := strings.ReplaceAll(f.Compact, ",", "")
	r := Reading{Kind: KindOOM}
	if r.Tried, _ = find(oTried, text); r.Tried == nil {
		return Reading{}, false
	}
	r.Allocated, _ = find(oAllocated, text)
	r.Free, _ = find(oFree, text)
	if r.Allowed, _ = find(oAllowed, text); r.Allowed != nil {
		r.Kind = KindAtCap
	}
	return r, true
}

// ReadHostAllocation reads refusals of the host's memory that name a size.
func ReadHostAllocation(f Folded) (Reading, bool) {
	host := f.Has("defaultcpuallocator", "notenoughmemory:youtried", "can'tallocatememory:youtried",
		"can’tallocatememory:youtried",
		"onhost:cuda_error_out_of_memory") || f.Has("unabletoallocate") && f.Has("foranarray", "arraymemoryerror")
	if !host {
		return Reading{}, false
	}
	r := Reading{Kind: KindHostOOM}
	var huge bool
	if r.Tried, huge = find(hostTried, f.Compact); huge {
		r.Kind = KindBogus
	}
	return r, true
}

// window is how much text before "out of memory" is looked at for its owner.
const window, farWindow = 48, 160

// deviceOOM reports whether the text says that a device ran out of memory. A
// mention in advice, a question or a handler's code is not an event.
func deviceOOM(f Folded) bool {
	if f.Has(noSizeWords...) {
		return true
	}
	for before, after := range FindMentions(f.Compact, "outofmemory", maxMentions) {
		near, far := before[max(0, len(before)-window):], before[max(0, len(before)-farWindow):]
		if questioned(after) || hedge().MatchString(near) || strings.HasPrefix(after, "error:outofresource") || strings.HasPrefix(after, "happened.#retracted") {
			continue
		}
		if strings.HasPrefix(after, "error") && !strings.HasSuffix(near, "java.lang.") || deviceWord().MatchString(near) || deviceError().MatchString(far) {
			return true
		}
	}
	return false
}

func questioned(after string) bool {
	after = strings.TrimPrefix(strings.TrimPrefix(after, "error"), "s")
	return strings.HasPrefix(after, "?") || strings.HasPrefix(after, ":kill")
}
