//go:build linkname

package measure

import (
	"syscall"
	_ "unsafe" //nolint:depguard // for go:linkname
)

// handlersAtStart is where initsig (runtime/signal_unix.go) saves each signal's handler before it installs its own.
// Without cgo no code of ours runs earlier. The table is not part of Go's API, and the linker allows this name only
// with -checklinkname=0. The Makefile gives that flag together with this file's build tag.
//
//go:linkname handlersAtStart runtime.fwdSig
var handlersAtStart [lastSignal + 1]uintptr

// ignoreHandler is SIG_IGN.
const ignoreHandler = 1

func wasIgnoredAtStart(number syscall.Signal) bool { return handlersAtStart[number] == ignoreHandler }
