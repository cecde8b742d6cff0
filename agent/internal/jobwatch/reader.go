package jobwatch

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// maxSettingsBytes is the size up to which a text file may hold settings.
	maxSettingsBytes = 256 << 10
	// clockTick is the coarsest step of file times. A younger file could change again without getting another time.
	clockTick = 2 * time.Second
	// maxRemembered bounds the files whose digests are kept.
	maxRemembered = 50_000
	// unreadable is the value of a part that exists and cannot be read.
	unreadable = "unreadable"
)

// stamp is what stat says of a file or folder, and zero if there is none. The inode's change time shows even an edit
// that restores the size and the modification time.
type stamp struct {
	inode             uint64
	size              int64
	mode              fs.FileMode
	modified, changed int64
}

func stampOf(path string) stamp { return stampFrom(os.Stat(path)) }

func stampFrom(info fs.FileInfo, err error) stamp {
	if err != nil {
		return stamp{}
	}
	sys := info.Sys().(*syscall.Stat_t)
	return stamp{sys.Ino, info.Size(), info.Mode(), info.ModTime().UnixNano(), sys.Ctim.Nano()}
}

func (s stamp) exists() bool { return s != stamp{} }

func isFile(path string) bool {
	at := stampOf(path)
	return at.exists() && at.mode.IsRegular()
}

// memory holds what was read of files or folders, by their paths and stamps.
type memory[T any] struct{ cache.Cache[stampedPath, T] }

type stampedPath struct {
	path string
	at   stamp
}

// get calls read, unless it has succeeded while the path had its present stamp.
func (m *memory[T]) get(path string, read func(string) (T, error)) T {
	key := stampedPath{path, stampOf(path)}
	if value, found := m.Get(key); found {
		return value
	}
	isSettled := time.Since(time.Unix(0, key.at.changed)).Abs() > clockTick // a time in the future is a file server's
	value, err := read(path)
	if err == nil && isSettled && key.at.exists() {
		m.Put(key, value, 0, cache.Limit{Values: maxRemembered})
	}
	return value
}

// Reader finds the values of parts. It reads a file or folder again only if stat shows a change. The zero value is
// ready, and safe for concurrent use.
type Reader struct {
	files    memory[string]
	listings memory[string]
	sites    memory[site]
	installs memory[string]
	modules  memory[string]
}

// Values returns the present value of each part. It has none for those that are ignored or do not apply here.
func (r *Reader) Values(place Place, parts []proto.Part) proto.Parts {
	values := make(proto.Parts, len(parts))
	packages := r.newPackages(place)
	for _, part := range parts {
		switch kind, name := part.Split(); {
		case kind == proto.PartPackage || kind == proto.PartInstall:
			packages.addValue(values, part)
		case place.Ignores(name):
		case kind == proto.PartFile:
			values[part] = r.files.get(place.resolve(name), digestFile) + markHidden(place.resolve(name))
		case kind == proto.PartSize:
			values[part] = describeSize(place.resolve(name))
		case kind == proto.PartModules:
			values[part] = packages.findModules(name)
		case kind == proto.PartFiles:
			values[part] = r.digestFiles(place, place.findFiles(name))
		case kind == proto.PartFolder:
			values[part] = r.listings.get(place.resolve(name), digestListing)
		case kind == proto.PartLink:
			values[part] = proto.ShortDigest([]byte(place.namer().name(realPath(place.resolve(name)))))
		}
	}
	return values
}

// digestFile returns what proto.ShortDigest would for a file's contents, or a word for why it cannot.
func digestFile(path string) (string, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a pipe
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return proto.PartMissing, err
	}
	defer f.Close() //nolint:errcheck // nothing was written
	hash := sha256.New()
	if _, errRead := io.CopyN(hash, f, stampOf(path).size); err != nil || errRead != nil {
		return unreadable, errors.Join(err, errRead)
	}
	return fmt.Sprintf("%.8x", hash.Sum(nil)), nil
}

// digestListing returns a digest of the names of a folder's settings files. One that does not exist has none.
func digestListing(path string) (string, error) {
	entries, err := os.ReadDir(path)
	names := lists.Keep(lists.Map(entries, fs.DirEntry.Name), HoldsSettings)
	return proto.ShortDigest([]byte(strings.Join(names, "/"))), err
}

// findFiles returns the names of the files that match a pattern or lie in a folder that does, without ignored ones.
func (p Place) findFiles(pattern string) (names []string) {
	namer := p.namer()
	paths, _ := filepath.Glob(p.resolvePattern(pattern)) // a malformed pattern matches nothing
	for _, path := range paths {
		// The slash makes it follow a link to a folder. A file that cannot be read gets a value that says so.
		_ = filepath.WalkDir(path+"/", func(path string, _ fs.DirEntry, _ error) error {
			if path := filepath.Clean(path); !stampOf(path).mode.IsDir() {
				names = append(names, namer.name(path))
			}
			return nil
		})
	}
	// Kubernetes keeps a volume's files in a folder like ..2026_01_01, and has a link to each beside it.
	return slices.DeleteFunc(names, func(name string) bool { return p.Ignores(name) || is("__pycache__ ..?*", name) })
}

func (r *Reader) digestFiles(place Place, names []string) string {
	return digestLines(lists.Map(names, func(name string) string {
		return name + " " + r.files.get(place.resolve(name), digestFile)
	}))
}

func digestLines(lines []string) string { return proto.ShortDigest([]byte(strings.Join(lines, "\n"))) }

// readText returns the contents of a text file of at most limit bytes, and false for anything else.
func readText(path string, limit int64) (string, bool) {
	if !isFile(path) || stampOf(path).size > limit {
		return "", false
	}
	text, err := os.ReadFile(path)
	return string(text), err == nil && !slices.Contains(text, 0)
}
