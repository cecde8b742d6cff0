// Package leftover finds out whether a job is changed by its own output, as when it resumes from a checkpoint, skips
// finished work, reads a cache or uses up its inputs. It is pure: package jobwatch finds the files, and the agent makes
// the runs.
//
// A recording that leaves files for the next run is repeated at once, and mostly the two allocate alike. Otherwise more
// runs tell the files from noise. Nothing is ever moved or deleted, so the first run cannot be made again.
//
// The agent decides this, and not the leader, because only it can make both runs back to back in one folder. The price
// is a few more runs, and that rare noise can look like a file's effect.
//
// Start reading at Judge.Begin, then Trial.
package leftover

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Files is what a run has found of earlier runs, and left for the next. Names start in the job's folder.
type Files struct {
	// Left are the files and folders that the next run may find otherwise than this one did. They are sorted.
	Left []string
	// Removed are those of Left that were there before the run, and are now gone or have lost their contents.
	Removed []string
	// Found has the paths that were there before the run, and that it has looked at. It is true for those that it read.
	Found map[string]bool
	// HasCompiled says that it has added to a compiler's cache, and UsedCompiled that it has found something in one.
	HasCompiled, UsedCompiled bool
}

// Run is one run of a command or a workload function.
type Run struct {
	Files
	HasPassed bool
	// Allocations is the digest of a recording's events, and Events their number. Peak is that of its tensors.
	Allocations string
	Events      int
	Peak        proto.Bytes
}

func (r Run) allocatesLike(other Run) bool {
	return r.Allocations == other.Allocations && r.Peak == other.Peak
}

// hasFound reports whether the run has looked at a file, or at a folder or anything in it.
func (r Run) hasFound(name string) bool {
	for found := range r.Found {
		if isWithin(found, name) {
			return true
		}
	}
	return false
}

// hasRead reports whether the run has read a file, or anything in a folder.
func (r Run) hasRead(name string) bool {
	for found, isRead := range r.Found {
		if isRead && isWithin(found, name) {
			return true
		}
	}
	return false
}

func (r Run) listRead(names []string) []string { return lists.Keep(names, r.hasRead) }

func isWithin(name, folder string) bool {
	rest, isBelow := strings.CutPrefix(name, folder)
	return isBelow && (rest == "" || rest[0] == '/')
}
