package jobwatch

import (
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/agent/internal/leftover"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// looksScript is loaded by the processes of commands and workload functions, beside the journal's script.
//
//go:embed looks.py
var looksScript []byte

// The letters of the entries of looks.py.
const (
	testedPath   = 't'
	gotContents  = 'g'
	listedFolder = 'i'
	cacheFolder  = 'k'
	randomPath   = 'z'
	// clearedPath is about to be removed, renamed or overwritten.
	clearedPath = 'v'
)

const (
	// compilerCaches hold what makes a later run faster, and may make it allocate differently.
	compilerCaches = "torchinductor* .triton *inductor?cache* *triton?cache* *compile?cache* torch_extensions " +
		".nv .cupy .tilelang flashinfer"
	// fetched is what tools make or download in a first run, and then use as every later run does.
	fetched = compiled + " __pycache__ models--* .locks"
	// volatile folders are the kernel's.
	volatile = "/proc /sys /dev/null /dev/tty* /dev/pts /dev/fd /dev/std* /dev/nvidia*"
)

// look is one process's first look at a path in one way.
type look struct {
	kind byte
	path string
	// changed is the change time that the path had, or 0 if it was missing.
	changed int64
	// size is the number of a listed folder's entries, and else that of the path's bytes.
	size int64
	// isByTool says that a compiler or a downloader has looked, and not the job itself.
	isByTool bool
}

// parseLook takes the letter of an entry, and what follows it.
func parseLook(kind byte, rest string) look {
	numbers, path, _ := strings.Cut(rest[1:], "/")
	l := look{kind: kind, path: "/" + path}
	// For a damaged entry, zeros cost at most a repeated run.
	_, _ = fmt.Sscanf(numbers, "%d,%d,%t", &l.changed, &l.size, &l.isByTool)
	return l
}

// lookReader finds what one run has left for the next.
type lookReader struct {
	*collector
	files leftover.Files
	left  map[string]bool
	// removed are those of left that are gone or have lost their contents.
	removed map[string]bool
	// caches are the folders of compilers' caches that variables name.
	caches []string
	// random are the paths that got a name by chance, which no other run asks for.
	random map[string]bool
}

// readLooks returns the paths that the next run would find otherwise than this one did, and those that this one found.
// Shells and native code keep no journal, so all that is new in the job's folder or in one that its command names
// counts too, unless Python has only written it.
func (c *collector) readLooks() leftover.Files {
	if len(c.Words) == 0 && len(c.noted.looks) == 0 {
		return leftover.Files{}
	}
	r := lookReader{collector: c, left: map[string]bool{}, removed: map[string]bool{}, random: map[string]bool{}}
	r.files.Found = map[string]bool{}
	for _, l := range c.noted.looks {
		if l.kind == cacheFolder && !isIn(c.Place.Folder, l.path) {
			r.caches = lists.AddNew(r.caches, l.path)
		}
		if l.kind == randomPath {
			r.random[l.path] = true
		}
	}
	for _, l := range c.noted.looks {
		r.take(l)
	}
	for _, l := range c.noted.looks {
		r.addIfThinned(l)
	}
	for _, path := range c.noted.routes {
		r.addIfNew(path, false)
	}
	for _, folder := range c.namedFolders {
		r.addNewEntries(look{path: folder, isByTool: true}, folder == c.Place.Folder)
	}
	for _, name := range slices.Sorted(maps.Keys(r.left)) {
		if !slices.ContainsFunc(upwards(name)[1:], func(folder string) bool { return r.left[folder] }) {
			r.files.Left = append(r.files.Left, name)
		}
	}
	r.files.Removed = lists.Keep(r.files.Left, func(name string) bool { return r.removed[name] })
	return r.files
}

func (r *lookReader) take(l look) {
	if slices.ContainsFunc(upwards(l.path), func(path string) bool { return r.random[path] }) {
		return
	}
	isOld := r.isOld(l)
	now := stampOf(l.path)
	hasAppeared := l.changed == 0 && now.exists()
	if r.isCompilers(l.path) && r.isExempt(l) {
		r.files.HasCompiled = r.files.HasCompiled || hasAppeared
		r.files.UsedCompiled = r.files.UsedCompiled || (isOld && !now.mode.IsDir())
		return
	}
	isEmptied := l.size > 0 && now.mode.IsRegular() && now.size == 0
	if isOld && (isEmptied || !now.exists()) {
		r.addRemoved(l)
	}
	if l.kind == clearedPath { // the job has not asked what was there
		return
	}
	isRead := l.kind == gotContents && !now.mode.IsDir()
	isRewritten := isRead && now.mode.IsRegular() && now.changed != l.changed
	if hasAppeared || (isOld && isRewritten) {
		r.add(l)
	}
	if isOld {
		name := r.namer.name(l.path)
		r.files.Found[name] = r.files.Found[name] || isRead
	}
	if l.kind == listedFolder {
		r.addNewEntries(l, false)
	}
}

// isOld reports whether a look has found its path as it was before the run.
func (r *lookReader) isOld(l look) bool { return l.changed != 0 && !r.Journal.covers(l.changed) }

func (r *lookReader) isCompilers(path string) bool {
	return isIn(path, r.caches...) || is(compilerCaches, r.namer.name(path))
}

func (r *lookReader) isInToolsFolder(path string) bool {
	return r.isCompilers(path) || is(fetched, r.namer.name(path))
}

// isExempt reports whether a path is none of the job's output. What the job itself keeps in a tool's folder is its own,
// though it may make that folder for the tool.
func (r *lookReader) isExempt(l look) bool {
	if isIn(l.path, r.Ignored...) || is(volatile, r.namer.name(l.path)) {
		return true
	}
	if !r.isInToolsFolder(l.path) {
		return false
	}
	isTopFolder := stampOf(l.path).mode.IsDir() && !r.isInToolsFolder(filepath.Dir(l.path))
	return l.isByTool || (isTopFolder && l.kind != listedFolder)
}

func (r *lookReader) add(l look) {
	if !r.isExempt(look{path: l.path, isByTool: l.isByTool}) {
		r.left[r.namer.name(l.path)] = true
	}
}

func (r *lookReader) addRemoved(l look) {
	r.add(l)
	r.removed[r.namer.name(l.path)] = true
}

// addIfThinned adds a listed folder from which a shell or native code has taken entries, whose names are not known.
func (r *lookReader) addIfThinned(l look) {
	if l.kind != listedFolder || !r.isOld(l) || !r.Journal.covers(stampOf(l.path).modified) {
		return
	}
	entries, err := os.ReadDir(l.path)
	if err != nil || int64(len(entries)) >= l.size {
		return
	}
	for name := range r.removed {
		if filepath.Dir(name) == r.namer.name(l.path) {
			return
		}
	}
	r.addRemoved(l)
}

// addIfNew takes a new path in a tool's folder for the tool's, unless the job itself has listed that folder.
func (r *lookReader) addIfNew(path string, isListedByJob bool) {
	if r.Journal.covers(findBirth(path)) && !r.Journal.isStandIn(path) {
		r.add(look{path: path, isByTool: !isListedByJob})
	}
}

func (r *lookReader) addNewEntries(listing look, skipsWritten bool) {
	folder := listing.path
	if !r.Journal.covers(stampOf(folder).modified) {
		return
	}
	written := map[string]bool{}
	for path, use := range r.noted.files {
		if skipsWritten && use.wrote {
			markUpwards(written, r.namer.name(path))
		}
	}
	entries, _ := os.ReadDir(folder) // what the agent cannot list, the job cannot either
	for _, entry := range entries {
		if path := filepath.Join(folder, entry.Name()); !written[r.namer.name(path)] {
			r.addIfNew(path, !listing.isByTool)
		}
	}
}

// findBirth returns when a path was made, or else last changed if its file system does not tell. It is 0 if the path is
// missing.
func findBirth(path string) int64 {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BTIME, &stat)
	if err != nil || stat.Mask&unix.STATX_BTIME == 0 {
		return stampOf(path).changed
	}
	return time.Unix(stat.Btime.Sec, int64(stat.Btime.Nsec)).UnixNano()
}
