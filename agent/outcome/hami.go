package outcome

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/proto"
)

// HAMi limits a container's GPU memory, and reports that limit as the card's total. So a
// framework's error reads as if the card were full, and only HAMi's own line tells otherwise.

const raiseHAMiLimit = "Raise the pod's nvidia.com/gpumem, or make the job smaller."

// hamiMiscounted explains a count of nearly 2^64 bytes (Project-HAMi/HAMi#1181).
const hamiMiscounted = "HAMi refused memory because its own count of the container's use went wrong: " +
	"it fell below zero, and so reads as an enormous number. A smaller job or a higher limit will not help. " +
	"Recreate the pod to reset the count, and upgrade to HAMi 2.6.1 or later."

// hamiLine matches the newer and the older line; its groups are the container's use and its limit in bytes.
var hamiLine = lazyregexp.New(
	`(?:Device [0-9]+ OOM |device OOM encountered: usage=)([0-9]+)(?: / | limit=)([0-9]+)`)

// hamiRefusal is the last time that HAMi refused memory at its limit.
type hamiRefusal struct {
	line  int
	limit *proto.Bytes
	// isMiscounted says that the use was too large to be a size.
	isMiscounted bool
}

func (h *hamiRefusal) see(text string, line int) {
	if strings.Contains(text, "cuMemoryAllocate failed") { // below the limit, the card itself was full
		*h = hamiRefusal{}
	} else if strings.Contains(text, " OOM ") {
		if m := hamiLine().FindStringSubmatch(text); m != nil {
			h.line = line
			_, h.isMiscounted = parseSize(m[1], "bytes")
			h.limit, _ = parseSize(m[2], "bytes")
		}
	}
}

// blameHAMi names HAMi's limit as the cause of a framework's error.
func (s *logScan) blameHAMi() {
	r, hami := &s.log.Reading, s.around.clues.hami
	isGPUError := strings.HasPrefix(r.Kind, KindOOM) || r.Kind == KindMaybe
	if hami.limit == nil || !isGPUError || r.Kind == KindAtCap || r.warning {
		return
	}
	isLimitTheTotal := r.Total != nil && near(r.Total, hami.limit)
	// A chain of tracebacks may stand between the two lines, and either may be printed first.
	isClose := hami.line > s.log.Line-3*nearby && hami.line < s.log.Line+nearby
	if !isLimitTheTotal && !isClose {
		return
	}
	r.Kind, r.Allowed = KindAtCap, hami.limit
	if hami.isMiscounted {
		r.Kind = KindEnvFault
		r.says = hamiMiscounted
		return
	}
	r.says = "The container reached its HAMi limit of " + hami.limit.InUnits()
	if isLimitTheTotal {
		r.says += ", which the error shows as the card's total"
	}
	r.says += "." + held(*r) + " " + raiseHAMiLimit
}
