package measure

import (
	"os/signal"
	"syscall"
)

// lastSignal is the highest number of a signal on Linux.
const lastSignal = 64

// KeepIgnoredSignals ignores the signals that were ignored when this process started, so that a job inherits that.
// Go's runtime installs a handler over most of them, and exec resets a handled signal to its default action.
func KeepIgnoredSignals() {
	for number := syscall.Signal(1); number <= lastSignal; number++ {
		// The runtime preempts goroutines with SIGURG, whose default action is to ignore it anyway.
		if number != syscall.SIGURG && wasIgnoredAtStart(number) {
			signal.Ignore(number)
		}
	}
}
