// Package jobwatch finds out which files and packages a run has used, and what has become of them since. It reads
// files and never runs Python or touches the GPU. It refuses to keep contents, and to decide what a change means.
//
// Every Python process of a run loads journal.py, which notes the paths that it opens. Reader.Manifest keeps the
// job's own code, its small settings files and its packages of those. Reader.Values finds their present values, at the
// cost of one stat call for each file and for each folder of packages.
//
// Start reading at Journal, then Reader.Manifest.
package jobwatch

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

//go:embed journal.py
var script []byte

// EnvJournal is the variable that names a journal's file. The script that writes it has the same name, and ".py".
const EnvJournal = "OOMFLEET_JOURNAL"

// Journal is the file in which the processes of one run note what they open.
type Journal struct {
	Path  string
	began time.Time
}

// NewJournal begins an empty journal in a folder that exists, in the place of any other of that name.
func NewJournal(folder, name string) (Journal, error) {
	path, err := filepath.Abs(filepath.Join(folder, name))
	if err == nil {
		err = os.WriteFile(path+".py", script, 0o600)
	}
	if err == nil {
		err = os.WriteFile(path, nil, 0o600)
	}
	if err != nil {
		return Journal{}, fmt.Errorf("begin the list of a run's files: %w", err)
	}
	return Journal{Path: path, began: time.Now()}, nil
}

// entries are what a journal holds.
type entries struct {
	// read and written are files. A module's bytecode is listed as its source.
	read, written map[string]bool
	// listed are the folders whose entries it asked for.
	listed []string
	// searchPath has the folders of sys.path in order, and standard those of Python's own library.
	searchPath, standard []string
	// routes are further paths by which the job came to its code, and which may lead through links.
	routes []string
}

func (j Journal) load() (entries, error) {
	text, err := os.ReadFile(j.Path)
	if err != nil {
		return entries{}, fmt.Errorf("read the list of a run's files: %w", err)
	}
	return parseJournal(string(text)), nil
}

func parseJournal(text string) entries {
	e := entries{read: map[string]bool{}, written: map[string]bool{}}
	whole := text[:strings.LastIndexByte(text, 0)+1]
	for entry := range strings.SplitSeq(whole, "\x00") {
		if len(entry) < 2 || entry[1] != '/' {
			continue
		}
		switch path := filepath.Clean(entry[1:]); entry[0] {
		case 'r':
			e.read[sourceOf(path)] = true
		case 'w':
			e.written[path] = true
		case 'd':
			e.listed = append(e.listed, path)
		case 'p':
			e.searchPath = appendNew(e.searchPath, path)
		case 's':
			e.standard = appendNew(e.standard, path)
		case 'l':
			e.routes = appendNew(e.routes, path)
		}
	}
	return e
}

func appendNew(paths []string, path string) []string {
	if slices.Contains(paths, path) {
		return paths
	}
	return append(paths, path)
}

// sourceOf turns a/__pycache__/b.cpython-312.pyc into a/b.py, and returns any other path as it is.
func sourceOf(path string) string {
	folder, name := filepath.Split(path)
	if filepath.Base(folder) != "__pycache__" || filepath.Ext(name) != ".pyc" {
		return path
	}
	module, _, _ := strings.Cut(name, ".")
	return filepath.Join(folder, "..", module+".py")
}
