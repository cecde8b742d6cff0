package jobwatch

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
)

// Stamps tell whether the paths that a process has used are still as it found them. The zero value is empty.
type Stamps struct {
	// CountsEntries makes a new entry in a folder that the process has listed a change.
	CountsEntries bool

	found map[string]stamp
	// listed are the folders whose entries count too.
	listed map[string]bool
	// changedMeanwhile is a path that changed while it was in use, or "".
	changedMeanwhile string
}

// Add takes the paths of a journal, and some more. It leaves out those in ignored folders, and those that the process
// has written itself.
func (s *Stamps) Add(j Journal, more, ignored []string) error {
	text, err := j.Read()
	if err != nil {
		return err
	}
	noted := parseJournal(text)
	if s.found == nil {
		s.found = map[string]stamp{}
		s.listed = map[string]bool{}
	}
	paths := slices.Collect(maps.Keys(noted.files))
	for _, l := range noted.looks {
		paths = append(paths, l.path)
		// The folders of a package get bytecode, and else change only with the package.
		if s.CountsEntries && l.kind == listedFolder && !strings.Contains(l.path+"/", "-packages/") {
			s.listed[l.path] = true
		}
	}
	for _, path := range append(paths, more...) {
		_, isKnown := s.found[path]
		isOthers := isIn(path, ignored...) || isIn(path, "/proc", "/sys", "/dev")
		if isKnown || isOthers || noted.files[path].wrote {
			continue
		}
		s.found[path] = s.stampOf(path)
		if j.covers(s.found[path].changed) {
			s.changedMeanwhile = path
		}
	}
	return nil
}

// FindChange returns a path that has changed, or "" if none has.
func (s *Stamps) FindChange() string {
	for path, found := range s.found {
		if s.stampOf(path) != found {
			return path
		}
	}
	return s.changedMeanwhile
}

// stampOf is the same for a folder whatever comes and goes in it, unless that is listed.
func (s *Stamps) stampOf(path string) stamp {
	at := stampOf(path)
	if at.mode.IsDir() && !s.listed[path] {
		return stamp{inode: at.inode, mode: fs.ModeDir}
	}
	return at
}

// Read returns the journal's text.
func (j Journal) Read() (string, error) {
	text, err := os.ReadFile(j.Path)
	if err != nil {
		return "", fmt.Errorf("read the list of a run's files: %w", err)
	}
	return string(text), nil
}

// Write replaces the journal's text. A fork's journal begins with that of the process that it was forked from.
func (j Journal) Write(text string) error {
	if err := os.WriteFile(j.Path, []byte(text), 0o600); err != nil {
		return fmt.Errorf("write the list of a run's files: %w", err)
	}
	return nil
}
