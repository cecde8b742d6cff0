package outcome

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// unknownRefusal reports whether an error speaks of memory in words that no other
// reader knows. To say that nothing was refused would send people away from it.
func unknownRefusal(f Folded) bool {
	for before, after := range FindMentions(f.Compact, "memory", maxMentions) {
		before, after = before[max(0, len(before)-72):], after[:min(len(after), 48)]
		if otherSense().MatchString(after) || questioned(after) || hedge().MatchString(strings.TrimSuffix(strings.TrimSuffix(before, "outof"), "out-of-")) {
			continue
		}
		if wanting().MatchString(before) || failing().MatchString(after) || strings.HasSuffix(before, "outof") && !goesOn().MatchString(after) {
			return true
		}
	}
	return false
}

var (
	// wanting ends the text before "memory" where there was too little of it.
	wanting = lazyregexp.New(`(?:insufficient|notenough|nomore|lackof|exhausted|exceed(?:s|ed|ing)?|(?:failed|unable)to(?:re)?(?:allocate|alloc|reserve|map|obtain|get)|` +
		`(?:cannot|can't|couldnot|couldn't)(?:allocate|alloc|reserve|map|obtain|get)|(?:allocation|alloc)failed|(?:error|fatal)[:\]][a-z0-9,'"()_-]{0,32})` +
		`(?:the|any|more|of|for|free|available|enough|its|this|gpu|cuda|device|host|system|video|graphics|global|local|[0-9.]+(?:bytes|[kmgt]i?b))*$`)
	// failing begins the text after "memory" where it was refused.
	failing = lazyregexp.New(`^(?:pool|limit|budget|quota|allocation|request|usage|is|was|has|been)*(?:exhausted|exceeded|exceeds|insufficient|failed|failure|error|full|refused|denied)`)
	// otherSense begins the text after "memory" where no amount of it is meant.
	otherSense = lazyregexp.New(`^(?:access|address|leak|format|layout|location|align|corrupt|mapped)`)
	// goesOn is a longer word or another sense of "out of memory".
	goesOn = lazyregexp.New(`^(?:budget|error)`)
)

// Complains reports whether one line tells of a failure and names memory, in any
// order and by any of its names. It takes the line as it was written: "OOM" and
// "RAM" are words only where the spaces are still there.
func Complains(line string) bool {
	if IsHarmless(line) {
		return false
	}
	line = strings.ReplaceAll(line[:min(len(line), 2*maxSign)], "\x00", "")
	low := strings.ToLower(line)
	if hasAny(low, lackWords) {
		return true
	}
	if !hasAny(low, failureWords) || !hasAny(low, memoryWords) {
		return false
	}
	low = strings.ToLower(ANSIEscape().ReplaceAllString(line, ""))
	return failure().MatchString(low) && memoryName().MatchString(harmless().ReplaceAllString(low, ""))
}

var (
	// lackWords need no second word.
	lackWords = []string{"显存不足", "内存不足", "メモリ不足", "메모리 부족", "nicht genügend arbeitsspeicher", "mémoire insuffisante", "memoria insuficiente"}
	// The words without which failure and memoryName match nothing.
	failureWords = []string{"error", "exception", "fatal", "fail", "cannot", "can't", "could not", "unable", "insufficient", "enough", "out of", "killed", "crash", "oom"}
	memoryWords  = []string{"mem", "ram", "oom", "alloc", "hbm"}

	failure = lazyregexp.New(`(?:error|exception)[:\]]|^[^a-z]*error\b|returned error|\b(?:cuda|gpu|hit|got|due to) oom\b|\boom (?:at|on|in|during|when|while|detected|occurred)\b|` +
		`\b(?:fatal|failed|failure|cannot|can't|could not|unable to|insufficient|not enough|out of v?ram|killed|crashed)\b`)
	memoryName = lazyregexp.New(`\b(?:memory|v?ram|hbm|oom|enomem|[a-z]*malloc|alloc(?:ate|ating|ation of) [0-9.]+ ?(?:bytes|[kmgt]i?b?))\b`)
	// harmless is advice, a counter, a file, a flag, or memory in another sense than an amount.
	harmless = lazyregexp.New(`\b(?:if|may|might|avoid|prevent|except)\b.*|.*\?(?:\s|$)|\boom\W{1,3}(?:0|false)\b|\S*/\S*|--\S+|in-memory|(?:illegal|invalid) memory|` +
		`memory[ -](?:access|address|leak|format|layout|location|align|corrupt|mapped|efficient)|memory\.[a-z]`)
)
