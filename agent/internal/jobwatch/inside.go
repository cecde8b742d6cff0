package jobwatch

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/oomfleet/oomfleet/internal/security/sandbox"
)

// A job in a sandbox changes files only there. Its parts are still read from the real files, which users edit, but
// what it has left for the next run must be read by a process in the same sandbox.

// question is a Run as it passes to another process.
type question struct {
	Run   Run
	Began time.Time
	// RealRoot is the folder in which the sandbox shows the real file system.
	RealRoot string
}

// EncodeRun returns the input of ServeLeftovers, for a sandbox that shows the real file system in some folder.
func EncodeRun(run Run, realRoot string) []byte {
	text, _ := json.Marshal(question{run, run.Journal.began, realRoot}) // strings and times always encode
	return text
}

// ServeLeftovers reads a run, and writes its Usage.Files as JSON.
func ServeLeftovers(in io.Reader, out io.Writer) error {
	var asked question
	if err := json.NewDecoder(in).Decode(&asked); err != nil {
		return fmt.Errorf("read which run to look at: %w", err)
	}
	asked.Run.Journal.began = asked.Began
	asked.Run.Journal.isRealFolder = func(path string) bool {
		return stampOf(asked.RealRoot + sandbox.OriginalPath(path)).mode.IsDir()
	}
	c, err := new(Reader).readRun(asked.Run)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(c.readLooks())
}

// isStandIn reports whether a path only looks new, because it is a sandbox's copy of a folder.
func (j Journal) isStandIn(path string) bool { return j.isRealFolder != nil && j.isRealFolder(path) }

// RenamePaths passes the journal's text through a function that replaces some paths by others.
func (j Journal) RenamePaths(rename func(string) string) error {
	text, err := j.Read()
	if err != nil {
		return err
	}
	return j.Write(rename(text))
}

// PathOf returns the path of a file that Usage.Files names.
func (p Place) PathOf(name string) string { return p.resolve(name) }
