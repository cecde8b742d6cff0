package child

import (
	"time"

	"github.com/prometheus/procfs"
)

// queuedTime is how long a fork has waited for a processor. That does not count towards its time limit, or a busy
// machine would make it look like a fork that hangs.
type queuedTime struct {
	read    func() time.Duration
	granted time.Duration
}

// takeOwed returns how much longer the fork may run, now that its time is up. A nil queuedTime owes nothing.
func (q *queuedTime) takeOwed() time.Duration {
	if q == nil {
		return 0
	}
	owed := q.read() - q.granted
	if owed < time.Second {
		return 0
	}
	q.granted += owed
	return owed
}

// readQueuedTime returns that of a process's main thread, or 0 if the kernel does not tell.
func readQueuedTime(pid int) time.Duration {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0
	}
	stat, err := p.Schedstat()
	if err != nil {
		return 0
	}
	return time.Duration(stat.WaitingNanoseconds)
}
