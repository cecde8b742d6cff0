package jobwatch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// maxListedFolders is how many folders with settings a job may list before they count as a data set.
const maxListedFolders = 16

// addFolders adds the folders in which the job looked for settings, so that a new file in conf.d is a change. Such a
// folder lies within the job's own, is not written to, and holds settings files that the job has read, or no file yet.
func (c *collector) addFolders() {
	hasOutputs := c.findWrittenFolders()
	hasSettings := map[string]bool{}
	for _, path := range c.paths {
		hasSettings[filepath.Dir(path)] = hasSettings[filepath.Dir(path)] || hasSettingsEnding(path)
	}
	found := proto.Parts{}
	for _, folder := range c.noted.listed {
		part := proto.NewPart(proto.PartFolder, c.namer.name(folder))
		switch {
		case !c.mayHoldSettingsFiles(folder):
		case hasOutputs[folder]: // a run that saved nothing may have taken it for a part
			c.outputFolders = append(c.outputFolders, part)
		case hasSettings[folder] || isEmptyFolder(folder):
			found[part] = c.reader.readFolder(folder).value
		}
	}
	for part, value := range found.First(maxListedFolders) {
		c.parts[part] = value
	}
}

// findWrittenFolders returns those that have a file somewhere below them which the job wrote.
func (c *collector) findWrittenFolders() map[string]bool {
	folders := map[string]bool{}
	for path := range c.noted.written {
		for folder := filepath.Dir(path); !folders[folder]; folder = filepath.Dir(folder) {
			folders[folder] = true
		}
	}
	return folders
}

// mayHoldSettingsFiles leaves out the folders of the search path, which Python lists by itself.
func (c *collector) mayHoldSettingsFiles(folder string) bool {
	name := c.namer.name(folder)
	_, isOwn := below(realPath(c.Place.Folder), realPath(folder))
	isOthers := c.ignores(folder) || isGenerated(name) || isPrivate(name)
	return isOwn && !isOthers && !slices.Contains(c.noted.searchPath, folder)
}

func isEmptyFolder(path string) bool {
	folder, err := os.Open(path)
	if err != nil {
		return valueOfError(err) == proto.PartMissing
	}
	defer folder.Close() //nolint:errcheck // nothing was written
	names, _ := folder.Readdirnames(1)
	return len(names) == 0
}

// readFolder returns a digest of the names of a folder's settings files. One that does not exist has none.
func (r *Reader) readFolder(path string) file {
	now, err := stampOf(path)
	if err != nil || !now.mode.IsDir() {
		return file{value: proto.ShortDigest(nil)}
	}
	if known, found := r.listings.get(path); found && known.stamp == now {
		return known
	}
	settled := now.isSettled()
	entries, err := os.ReadDir(path)
	if err != nil {
		return file{stamp: now, value: unreadable}
	}
	var names []string
	for _, entry := range entries {
		if hasSettingsEnding(entry.Name()) {
			names = append(names, entry.Name())
		}
	}
	found := file{stamp: now, value: proto.ShortDigest([]byte(strings.Join(names, "/")))}
	if settled {
		r.listings.put(path, found)
	}
	return found
}
