package jobwatch

import (
	_ "embed"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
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
)

const (
	// compilerCaches hold what makes a later run faster, and may make it allocate differently.
	compilerCaches = "torchinductor* .triton *inductor?cache* *triton?cache* *compile?cache* torch_extensions " +
		".nv .cupy .tilelang flashinfer"
	// fetched is what tools make or download in a first run, and then use as every later run does.
	fetched = compiled + " __pycache__ models--* .locks"
	// volatile folders are the kernel's.
	volatile = "/proc /sys /run /dev/null /dev/tty* /dev/pts /dev/fd /dev/std* /dev/nvidia*"
)

// look is one process's first look at a path in one way.
type look struct {
	kind byte
	path string
	// changed is the change time that the path had, or 0 if it was missing.
	changed int64
}

// parseLook takes the letter of an entry, and what follows it.
func parseLook(kind byte, rest string) look {
	number, path, _ := strings.Cut(rest[1:], "/")
	changed, _ := strconv.ParseInt(number, 10, 64) // for a damaged entry, 0 costs at most a repeated run
	return look{kind, "/" + path, changed}
}

// lookReader finds what one run has left for the next.
type lookReader struct {
	*collector
	files leftover.Files
	left  map[string]bool
	// caches are the folders of compilers' caches that variables name.
	caches []string
	// random are the paths that got a name by chance, which no other run asks for.
	random map[string]bool
}

// readLooks returns the paths that the next run would find otherwise than this one did, and those that this one found.
// Shells and native code keep no journal, so all that is new in the job's folder or in one that its command names
// counts too, unless Python has only written it.
func (c *collector) readLooks() leftover.Files {
	r := lookReader{collector: c, left: map[string]bool{}, random: map[string]bool{}}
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
	for _, path := range c.noted.routes {
		r.addIfNew(path)
	}
	for _, folder := range c.namedFolders {
		r.addNewEntries(folder, folder == c.Place.Folder)
	}
	for _, name := range slices.Sorted(maps.Keys(r.left)) {
		if !slices.ContainsFunc(upwards(name)[1:], func(folder string) bool { return r.left[folder] }) {
			r.files.Left = append(r.files.Left, name)
		}
	}
	return r.files
}

func (r *lookReader) take(l look) {
	if slices.ContainsFunc(upwards(l.path), func(path string) bool { return r.random[path] }) {
		return
	}
	isOld := l.changed != 0 && !r.Journal.covers(l.changed)
	now := stampOf(l.path)
	hasAppeared := l.changed == 0 && now.exists()
	if r.isCompilers(l.path) {
		r.files.HasCompiled = r.files.HasCompiled || hasAppeared
		r.files.UsedCompiled = r.files.UsedCompiled || (isOld && !now.mode.IsDir())
		return
	}
	isRead := l.kind == gotContents && !now.mode.IsDir()
	isRewritten := isRead && now.mode.IsRegular() && now.changed != l.changed
	hasChanged := isOld && (isRewritten || !now.exists())
	if hasAppeared || hasChanged {
		r.add(l.path)
	}
	if isOld {
		name := r.namer.name(l.path)
		r.files.Found[name] = r.files.Found[name] || isRead
	}
	if l.kind == listedFolder {
		r.addNewEntries(l.path, false)
	}
}

func (r *lookReader) isCompilers(path string) bool {
	return isIn(path, r.caches...) || is(compilerCaches, r.namer.name(path))
}

func (r *lookReader) add(path string) {
	name := r.namer.name(path)
	isAgents := isIn(path, r.Ignored...)
	isTools := r.isCompilers(path) || is(fetched+" "+volatile, name)
	if !isAgents && !isTools {
		r.left[name] = true
	}
}

func (r *lookReader) addIfNew(path string) {
	if r.Journal.covers(findBirth(path)) {
		r.add(path)
	}
}

func (r *lookReader) addNewEntries(folder string, skipsWritten bool) {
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
			r.addIfNew(path)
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
