//go:build !linkname

package measure

import (
	"os/signal"
	"syscall"
)

// ignoredAtStart is filled before main asks for any signal, which would make os/signal forget. Go tells this only of
// SIGHUP and SIGINT; ignored_runtime.go knows all signals.
var ignoredAtStart = map[syscall.Signal]bool{
	syscall.SIGHUP: signal.Ignored(syscall.SIGHUP),
	syscall.SIGINT: signal.Ignored(syscall.SIGINT),
}

func wasIgnoredAtStart(number syscall.Signal) bool { return ignoredAtStart[number] }
