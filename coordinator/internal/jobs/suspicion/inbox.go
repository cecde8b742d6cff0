package suspicion

import (
	"fmt"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// maxWaiting bounds each of an inbox's two lists. Reports of a further question are dropped and counted until
// there is room.
const maxWaiting = 1024

// Reports are some that are alike. Of jobs that had their memory, only the one with the highest peak is kept.
type Reports struct {
	jobreport.Report
	Count         int
	Hosts, Tokens []string
	First, Last   time.Time
	// Uses counts all the jobs that had their memory.
	Uses int
}

// Inbox holds reports until the leader has compared them with its answers, which can take a replay.
// The zero value is ready, and safe for concurrent use.
type Inbox struct {
	mu sync.Mutex // guards the rest
	// refused are the jobs that ran out of memory or had several processes. They are apart, so that the many others
	// cannot crowd them out.
	refused, others map[string]Reports
	dropped         int
}

func newReports(report jobreport.Report, token string, now time.Time) Reports {
	return Reports{Report: report, Count: 1, First: now, Last: now,
		Hosts: addNames(nil, report.Host), Tokens: addNames(nil, token)}
}

// Add takes a report that was sent with the token of this name.
func (in *Inbox) Add(report jobreport.Report, token string, now time.Time) {
	one := newReports(report, token, now)
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.refused == nil {
		in.refused = map[string]Reports{}
		in.others = map[string]Reports{}
	}
	if report.SeveralProcesses { // which is judged apart from how the process fared
		in.addRefusedLocked(fmt.Sprintf("several %q %q", report.Question.Origin, report.Question.Workload), one)
		one.SeveralProcesses = false
	}
	switch {
	case report.Outcome == jobreport.CardFull:
		in.addRefusedLocked(fmt.Sprintf("%q %q", report.Question.Origin, report.Host), one)
	case report.Outcome == jobreport.OutOfMemory:
		in.addRefusedLocked(fmt.Sprintf("%#v %q %d", one.Ask(), report.Driver, report.Cap), one)
	case !report.Question.ManyInputs: // the fleet predicts no peak of tensors for a loop
		key := fmt.Sprintf("%#v %q", one.Ask(), report.Driver)
		earlier, isWaiting := in.others[key]
		if isWaiting && earlier.Peak >= report.Peak {
			one = earlier
		}
		one.Uses = earlier.Uses + 1
		if isWaiting || len(in.others) < maxWaiting {
			in.others[key] = one
		}
	}
}

func (in *Inbox) addRefusedLocked(key string, one Reports) {
	earlier, isWaiting := in.refused[key]
	if isWaiting {
		one.Count += earlier.Count
		one.First = earlier.First
		one.Hosts = addNames(earlier.Hosts, one.Hosts...)
		one.Tokens = addNames(earlier.Tokens, one.Tokens...)
	}
	if isWaiting || len(in.refused) < maxWaiting {
		in.refused[key] = one
	} else {
		in.dropped++
	}
}

// TakeDropped returns for how many reports of jobs that ran out of memory there was no room since the last call.
func (in *Inbox) TakeDropped() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	dropped := in.dropped
	in.dropped = 0
	return dropped
}

// Len returns how often Take would return something now.
func (in *Inbox) Len() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.refused) + len(in.others)
}

// Take removes some reports, first those of jobs that ran out of memory. It returns false if there are none.
func (in *Inbox) Take() (Reports, bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, waiting := range []map[string]Reports{in.refused, in.others} {
		for key, reports := range waiting {
			delete(waiting, key)
			return reports, true
		}
	}
	return Reports{}, false
}
