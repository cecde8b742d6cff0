package child

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// scratchFolder, in the work folder, holds the folder that {scratch} stands for during a run. Its name is one that no
// user has chosen, since all of it is removed.
const scratchFolder = "oomfleet-scratch"

func (p *Prober) scratchPath() string {
	work, _ := filepath.Abs(p.cfg.WorkDir) // as in placeOf
	return filepath.Join(work, scratchFolder)
}

// fillScratch makes an empty folder, and puts it into a command line. It has a new name each time, so that it is empty
// even if an earlier one could not be removed.
func (p *Prober) fillScratch(words proto.Command) (proto.Command, error) {
	parent := p.scratchPath()
	if needsQuotes(parent) && hasScratchInScript(words) {
		return nil, fmt.Errorf("a shell would split or expand %q in the place of {scratch}: "+
			"choose a --work-dir without spaces and special characters", parent)
	}
	p.removeScratch()
	if info, err := os.Lstat(parent); err != nil || !info.IsDir() {
		if err := os.Mkdir(parent, 0o700); err != nil {
			return nil, fmt.Errorf("make the folder for {scratch}: %w: make room in the agent's --work-dir", err)
		}
	}
	folder, err := os.MkdirTemp(parent, "run-")
	if err != nil {
		return nil, fmt.Errorf("make the folder for {scratch}: %w: make room in the agent's --work-dir", err)
	}
	return words.WithScratch(folder), nil
}

func needsQuotes(path string) bool { return proto.Command{path}.String() != path }

// hasScratchInScript reports whether {scratch} is in an argument of several words, which a shell may get.
func hasScratchInScript(words proto.Command) bool {
	for i, filled := range words.WithScratch("") {
		if filled != words[i] && strings.Contains(words[i], " ") {
			return true
		}
	}
	return false
}

// removeScratch removes what runs have had for {scratch}. It follows no link.
func (p *Prober) removeScratch() {
	if p.cfg.WorkDir == "" || os.RemoveAll(p.scratchPath()) == nil {
		return
	}
	// A job may have made read-only folders. WalkDir visits each before it lists it, and takes a link for a file.
	openFolder := func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			os.Chmod(path, 0o700) //nolint:errcheck // RemoveAll fails too, and says why
		}
		return nil
	}
	filepath.WalkDir(p.scratchPath(), openFolder) //nolint:errcheck // openFolder returns none
	if err := os.RemoveAll(p.scratchPath()); err != nil {
		p.cfg.Log.Warn("cannot remove the folder for {scratch}, the next run tries again", "error", err)
	}
}
