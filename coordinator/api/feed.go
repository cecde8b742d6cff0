package api

import (
	"sync"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// feed counts those who watch.
type feed struct {
	mu       sync.Mutex // guards watchers
	watchers int
}

// enter lets one more watch, unless there are most already.
func (f *feed) enter(most int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.watchers >= most {
		return false
	}
	f.watchers++
	return true
}

func (f *feed) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.watchers--
}

// eventOf is a change as it is sent.
func eventOf(tally *registry.Tally, view registry.View, c registry.Change) Event {
	e := Event{Kind: string(c.Kind), Index: c.Index}
	switch c.Kind {
	case registry.ChangeCoefficients:
		revision := revisionOf(c.Coefficients, true)
		e.Coefficients = &revision
	case registry.ChangeBoundary:
		boundary := boundaryOf(c.Record)
		e.Boundary = &boundary
	case registry.ChangeSweep:
		summary := tally.Summary(view, c.Sweep)
		e.Sweep = &summary
	case registry.ChangeProgram:
		e.Program = c.Program
	default:
		panic("api: change kind " + string(c.Kind) + " has no event")
	}
	return e
}
