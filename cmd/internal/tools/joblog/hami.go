package joblog

import (
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/proto"
)

// HAMi limits a container's GPU memory, and reports that limit as the card's total. So a
// framework's error reads as if the card were full, and only HAMi's own line tells otherwise.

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
			_, h.isMiscounted = outcome.ParseSize(m[1], "bytes")
			h.limit, _ = outcome.ParseSize(m[2], "bytes")
		}
	}
}

// blameHAMi names HAMi's limit as the cause of a framework's error.
func (s *logScan) blameHAMi() {
	r, hami := &s.log.Reading, s.around.clues.hami
	isGPUError := strings.HasPrefix(r.Kind, outcome.KindOOM) || r.Kind == outcome.KindMaybe
	if hami.limit == nil || !isGPUError || r.Kind == outcome.KindAtCap || r.IsWarning {
		return
	}
	isLimitTheTotal := r.Total != nil && outcome.IsNear(r.Total, hami.limit)
	// A chain of tracebacks may stand between the two lines, and either may be printed first.
	isClose := hami.line > s.log.Line-3*nearby && hami.line < s.log.Line+nearby
	if !isLimitTheTotal && !isClose {
		return
	}
	r.Kind, r.Allowed = outcome.KindAtCap, hami.limit
	if hami.isMiscounted {
		r.Kind = outcome.KindEnvFault
		r.Says = outcome.HAMiMiscounted
		return
	}
	r.Says = "The container reached its HAMi limit of " + hami.limit.InUnits()
	if isLimitTheTotal {
		r.Says += ", which the error shows as the card's total"
	}
	r.Says += "." + held(*r) + " " + outcome.RaiseHAMiLimit
}
