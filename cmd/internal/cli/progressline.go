package cli

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// ShowProgress prints what a command is doing once it has run for two seconds, and
// then whenever that has changed. Nothing is printed after stop returns.
func ShowProgress(w io.Writer, doing string) (set func(string), stop func()) {
	var current atomic.Value
	current.Store(doing)
	done := make(chan struct{})
	var printer sync.WaitGroup
	printer.Go(func() {
		tick := time.Tick(2 * time.Second)
		for shown := any(nil); ; {
			select {
			case <-done:
				return
			case <-tick:
			}
			if now := current.Load(); now != shown {
				fmt.Fprintf(w, "working: %s\n", now)
				shown = now
			}
		}
	})
	return func(doing string) { current.Store(doing) }, sync.OnceFunc(func() { close(done); printer.Wait() })
}
