package jobwatch

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	// maxCodeBytes is the largest file that is read. It allows for a compiled extension module.
	maxCodeBytes = 64 << 20
	// maxSettingsBytes is the size up to which a text file may hold settings.
	maxSettingsBytes = 256 << 10
	// clockTick is the coarsest step of file times. A younger file could change again without getting another time.
	clockTick = 2 * time.Second
	// maxRemembered bounds the files whose digests are kept.
	maxRemembered = 20_000
	// unreadable is the value of a part that exists and cannot be read.
	unreadable = "unreadable"
)

// Place is where a job lives on this host. Parts are named relative to it, so that hosts with other layouts agree.
type Place struct {
	// Folder is the one in which a command runs, or in which a workload function lies. It may be empty.
	Folder string
	Home   string
	// SearchPath is sys.path of the agent's own Python.
	SearchPath []string
}

// resolve returns the path that a part's name stands for.
func (p Place) resolve(name string) string {
	if rest, inHome := strings.CutPrefix(name, "~/"); inHome {
		return filepath.Join(p.Home, rest)
	}
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(p.Folder, name)
}

// namer names paths for a place.
type namer struct {
	// prefixes has pairs of a folder and what stands for it in a name.
	prefixes [][2]string
}

func (p Place) namer() namer {
	var n namer
	for _, pair := range [][2]string{{p.Folder, ""}, {p.Home, "~/"}} {
		if pair[0] != "" && pair[0] != "/" {
			n.prefixes = append(n.prefixes, pair, [2]string{realPath(pair[0]), pair[1]})
		}
	}
	return n
}

func (n namer) name(path string) string {
	for _, pair := range n.prefixes {
		if rest, inside := below(pair[0], path); inside {
			return pair[1] + rest
		}
	}
	return path
}

// below returns a path relative to a folder, if it is that folder or lies in it.
func below(folder, path string) (string, bool) {
	if path == folder {
		return ".", true
	}
	return strings.CutPrefix(path, folder+"/")
}

// realPath follows the links of a path that exists.
func realPath(path string) string {
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return path
	}
	return real
}

// stamp is what stat says of a file or folder. The inode's change time shows even an edit that restores the size and
// the modification time.
type stamp struct {
	inode             uint64
	size              int64
	mode              fs.FileMode
	modified, changed int64
}

func stampOf(path string) (stamp, error) {
	info, err := os.Stat(path)
	if err != nil {
		return stamp{}, err
	}
	s := stamp{size: info.Size(), mode: info.Mode(), modified: info.ModTime().UnixNano()}
	if sys, ok := info.Sys().(*syscall.Stat_t); ok {
		s.inode = sys.Ino
		s.changed = sys.Ctim.Nano()
	}
	return s, nil
}

// isSettled reports whether another change would give another stamp. A time in the future is a file server's.
func (s stamp) isSettled() bool { return time.Since(time.Unix(0, s.changed)).Abs() > clockTick }

// changedSince reports whether the last change lies between then and now.
func (s stamp) changedSince(then time.Time) bool {
	return s.changed >= then.UnixNano() && s.changed <= time.Now().Add(clockTick).UnixNano()
}

// file is what was found at a path.
type file struct {
	stamp
	value  string
	isText bool
}

// Reader finds the values of parts. It reads a file or folder again only if stat shows a change. The zero value is
// ready, and safe for concurrent use.
type Reader struct {
	files   memory[file]
	folders memory[*site]
	// listings are the folders that jobs have listed.
	listings memory[file]
}

// memory holds what was read, by path.
type memory[T any] struct {
	mu    sync.Mutex // guards known
	known map[string]T
}

func (m *memory[T]) get(path string) (T, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	value, found := m.known[path]
	return value, found
}

func (m *memory[T]) put(path string, value T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known == nil || len(m.known) >= maxRemembered {
		m.known = map[string]T{}
	}
	m.known[path] = value
}

// Values returns the present value of each part.
func (r *Reader) Values(place Place, parts []proto.Part) proto.Parts {
	values := make(proto.Parts, len(parts))
	sites := r.newSites()
	for _, part := range parts {
		switch kind, name := part.Split(); kind {
		case proto.PartFile:
			values[part] = r.readFile(place.resolve(name), maxCodeBytes).value
		case proto.PartLink:
			values[part] = linkValue(place.namer(), place.resolve(name))
		case proto.PartFolder:
			values[part] = r.readFolder(place.resolve(name)).value
		case proto.PartPackage:
			values[part] = sites.version(place, name)
		}
	}
	return values
}

func linkValue(n namer, path string) string {
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return valueOfError(err)
	}
	return proto.ShortDigest([]byte(n.name(real)))
}

func valueOfError(err error) string {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return proto.PartMissing
	}
	return unreadable
}

// readFile returns the digest of a regular file of at most limit bytes.
func (r *Reader) readFile(path string, limit int64) file {
	now, err := stampOf(path)
	if err != nil {
		return file{value: valueOfError(err)}
	}
	if !now.mode.IsRegular() || now.size > limit {
		return file{stamp: now, value: unreadable}
	}
	if known, found := r.files.get(path); found && known.stamp == now {
		return known
	}
	settled := now.isSettled()
	data, err := readAtMost(path, limit)
	if err != nil {
		return file{stamp: now, value: valueOfError(err)}
	}
	found := file{stamp: now, value: proto.ShortDigest(data), isText: !strings.Contains(string(data), "\x00")}
	if settled {
		r.files.put(path, found)
	}
	return found
}

// readAtMost does not wait if the file has become a pipe.
func readAtMost(path string, limit int64) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // nothing was written
	return io.ReadAll(io.LimitReader(f, limit))
}
