// Package jobwatch finds out which files and packages a run has used, and what has become of them since. It reads
// files and never runs Python or touches the GPU. It refuses to keep contents, and to decide what a change means.
//
// Every Python process of a run loads journal.py, which notes the paths that it uses. Reader.Manifest sorts them by the
// rules that "fleetctl help workloads" states, and Reader.Values finds the present values of the parts. Commands and
// workload functions also load looks.py, which shows what one run leaves for the next.
//
// Start reading at Journal, then Reader.Manifest.
package jobwatch

import (
	"cmp"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/agent/internal/forking"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

//go:embed journal.py
var script []byte

// EnvJournal is the variable that names a journal's file. The script that writes it has the same name, and ".py".
const EnvJournal = "OOMFLEET_JOURNAL"

// Journal is the file in which the processes of one run note what they open.
type Journal struct {
	Path  string
	began time.Time
	// isRealFolder is set inside a sandbox, which makes a folder of the user's anew when the job first writes below it.
	isRealFolder func(path string) bool
}

// NewJournal begins an empty journal in a folder that exists, in the place of any other of that name.
func NewJournal(folder, name string) (Journal, error) {
	path, err := filepath.Abs(filepath.Join(folder, name))
	err = cmp.Or(err,
		os.WriteFile(path+".py", script, 0o600),
		os.WriteFile(path+".looks.py", looksScript, 0o600),
		os.WriteFile(path, nil, 0o600))
	if err != nil {
		return Journal{}, fmt.Errorf("begin the list of a run's files: %w", err)
	}
	began := time.Now()
	awaitFileClock(began)
	return Journal{Path: path, began: began}, nil
}

// awaitFileClock returns once files that change get no time before t. Linux takes file times from a clock that is up to
// a few milliseconds behind, and a shell opens its output sooner than that.
func awaitFileClock(t time.Time) {
	for time.Since(t) < clockTick { // in case the clock is set back
		var now unix.Timespec
		err := unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &now)
		if err != nil || now.Nano() >= t.UnixNano() {
			return
		}
		time.Sleep(time.Millisecond) //nolint:forbidigo // the kernel announces no tick of this clock
	}
}

// covers reports whether a file's time lies between the beginning of the run and now.
func (j Journal) covers(unixNano int64) bool {
	return unixNano >= j.began.UnixNano() && unixNano <= time.Now().Add(clockTick).UnixNano()
}

// use is what a run has done with a file.
type use struct {
	read, ran, wrote bool
	// generated says that it wrote the file before it read or ran it.
	generated bool
}

// entries are what a journal holds.
type entries struct {
	files map[string]use
	// listed are the folders whose entries the job asked for.
	listed map[string]bool
	// searchPath has the folders of sys.path in order, and standard those of Python's own library.
	searchPath, standard []string
	// scripts are the shell scripts that Python has started.
	scripts []string
	// routes are further paths that the job has followed, and which may lead through links.
	routes []string
	// missing are the top-level modules that the job has looked for in vain.
	missing []string
	// missingSubmodules are those of packages, each as its package's folder and its name.
	missingSubmodules []string
	// variables are those that were looked up in vain, each as the file that asked and its name.
	variables []string
	// loads are the files that were executed, the variables that were set, and what a fork has noticed, in order.
	loads []forking.Load
	// looks are the entries of looks.py.
	looks []look
	// touchesSettings says that a process has concerned itself with the allocator's settings.
	touchesSettings bool
}

func parseJournal(text string) entries {
	e := entries{files: map[string]use{}, listed: map[string]bool{}}
	whole := text[:strings.LastIndexByte(text, 0)+1]
	for entry := range strings.SplitSeq(whole, "\x00") {
		if len(entry) < 2 || entry[1] != '/' {
			continue
		}
		switch path := filepath.Clean(entry[1:]); entry[0] {
		case 'r':
			e.note(path, use{read: true})
		case 'x':
			if !e.files[path].ran {
				e.loads = append(e.loads, forking.Load{File: path})
			}
			e.note(path, use{ran: true})
		case 'n', 'f': // a variable is set, and is still in force when the next code is loaded
			load := forking.Load{File: filepath.Dir(path), Variable: filepath.Base(path), IsInForce: entry[0] == 'f'}
			e.loads = append(e.loads, load)
		case 'a': // a fork imports a module that its warm interpreter has imported already
			e.loads = append(e.loads, forking.Load{Reused: path[1:]})
		case 'b': // a fork has seen why it may differ from a fresh run
			e.loads = append(e.loads, forking.Load{Departure: path[1:]})
		case 'j':
			e.touchesSettings = true
		case 'w':
			e.note(path, use{wrote: true, generated: e.files[path] == use{}})
		case 'c':
			e.scripts = lists.AddNew(e.scripts, path)
		case 'd':
			e.listed[path] = true
		case 'p':
			e.searchPath = lists.AddNew(e.searchPath, path)
		case 's':
			e.standard = lists.AddNew(e.standard, path)
		case 'm':
			e.missing = append(e.missing, path[1:])
		case 'u':
			e.missingSubmodules = append(e.missingSubmodules, path)
		case 'l':
			e.routes = append(e.routes, path)
		case 'e':
			e.variables = append(e.variables, path)
		case testedPath, gotContents, listedFolder, cacheFolder, randomPath, clearedPath:
			e.looks = append(e.looks, parseLook(entry[0], path))
		}
	}
	return e
}

func (e entries) note(path string, now use) {
	was := e.files[path]
	e.files[path] = use{
		read:      was.read || now.read,
		ran:       was.ran || now.ran,
		wrote:     was.wrote || now.wrote,
		generated: was.generated || now.generated,
	}
}
