package formulalookup

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// mostLowPins is how many pins one coordinator remembers. The one that was read longest ago makes room.
	mostLowPins = 256
	// lowPinKept is how long a pin is reported after its last read, unless its token moves on before.
	lowPinKept = time.Hour
)

// LowPins remembers, in this process only, which tokens have read pins that are too low. The zero value is ready.
type LowPins struct {
	mu   sync.Mutex // guards pins
	pins map[pinReader]lowPin
}

// pinReader is a token and a formula, under whichever driver and version of its job.
type pinReader struct {
	token, target string
	formula       registry.GroupKey
}

type lowPin struct {
	TooLow
	read time.Time
}

// Note records an answer. If moving is set, the token has moved on from its pins of the formulas that are not too low.
func (l *LowPins) Note(token string, list Result, moving bool, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pins == nil {
		l.pins = map[pinReader]lowPin{}
	}
	if len(list.TooLow) == 0 && len(l.pins) == 0 {
		return
	}
	low := map[string]TooLow{}
	for _, t := range list.TooLow {
		low[t.Message] = t
	}
	found := map[pinReader]bool{}
	for _, c := range list.Coefficients {
		reader := pinReader{token, c.Target, registry.AllVersionsKey(c, true)}
		if tooLow := warning.FromReasons(c.Reasons).Only(warning.TooLow); len(tooLow) > 0 {
			l.pins[reader] = lowPin{low[tooLow[0].Message], now}
			found[reader] = true
		} else if moving && !found[reader] {
			delete(l.pins, reader)
		}
	}
	if len(l.pins) > mostLowPins {
		newestFirst := slices.SortedFunc(maps.Keys(l.pins), func(a, b pinReader) int {
			return l.pins[b].read.Compare(l.pins[a].read)
		})
		for _, reader := range newestFirst[mostLowPins:] {
			delete(l.pins, reader)
		}
	}
}

// Findings returns one finding for each token, about its worst pin.
func (l *LowPins) Findings(now time.Time) (found []health.Finding) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.pins, func(_ pinReader, p lowPin) bool { return now.Sub(p.read) > lowPinKept })
	byToken := map[string][]lowPin{}
	for reader, p := range l.pins {
		byToken[reader.token] = append(byToken[reader.token], p)
	}
	for token, pins := range byToken {
		worst := slices.MaxFunc(pins, func(a, b lowPin) int {
			return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.Message, b.Message))
		})
		found = append(found, health.LowPins(token, len(pins), worst.Group.Workload.Name, worst.Bytes, worst.Message))
	}
	return found
}
