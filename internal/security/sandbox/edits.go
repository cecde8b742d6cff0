package sandbox

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// entry is a name in the changes of an overlay, or in the copy.
type entry struct {
	// path lies in the sandbox's folder, and real is the user's file of that name. Either may be missing.
	path, real string
	isInCopy   bool
}

// original is the state of a user's file, as far as an entry keeps the job from seeing its changes.
type original struct {
	exists bool
	kind   fs.FileMode
	inode  uint64
	// changed is the latest change time of the file, or of anything in the folder.
	changed int64
}

// noteOriginals remembers the user's file behind each entry.
func (k *Kept) noteOriginals() {
	before := k.originals
	k.originals = map[string]original{}
	k.walk(func(e entry) {
		// A file that was deleted during the run must still count as an edit.
		k.originals[e.path] = cmp.Or(k.describe(e), before[e.path])
	})
}

// takeEdits drops each entry that hides an edit, as the edit would have replaced the job's version of a real file.
// It reports whether one of them was an overlay's.
func (k *Kept) takeEdits() (hasChangedOverlay bool, err error) {
	c := k.plan.fileCopy()
	k.walk(func(e entry) {
		if !k.hidesEdit(e) {
			return
		}
		delete(k.originals, e.path)
		hasChangedOverlay = hasChangedOverlay || !e.isInCopy
		err = errors.Join(err, Remove(e.path))
		if info, missing := os.Lstat(e.real); e.isInCopy && missing == nil {
			err = errors.Join(err, c.linkEntry(e.path, e.real, info.Mode().Type()))
		}
	})
	return hasChangedOverlay, err
}

func (k *Kept) hidesEdit(e entry) bool {
	was := k.originals[e.path]
	if !was.exists {
		return exists(e.real) || k.isLinkToOriginal(e)
	}
	now := k.describe(e)
	// An edit during the run may have come after the job's, and before the file was noted.
	return now != was || now.changed >= k.began.UnixNano()
}

// walk visits the entries of all overlays and of the copy, each folder before its own. visit may replace its entry.
func (k *Kept) walk(visit func(entry)) {
	for _, place := range readAtMost(k.plan.Scratch, -1) {
		path := k.plan.Scratch + "/" + place.Name()
		if !strings.HasPrefix(path, k.plan.Scratch+overlayPrefix) {
			continue
		}
		if folder, err := os.ReadFile(path + coveredFile); err == nil {
			entry{path: path + changesFolder, real: string(folder)}.walk(visit)
		}
	}
	if root := k.plan.fileCopy().root; exists(root) {
		entry{path: root, real: "/", isInCopy: true}.walk(visit)
	}
}

func (e entry) walk(visit func(entry)) {
	found := readAtMost(e.path, -1)
	if e.isInCopy { // there the job deletes a file by leaving no entry
		found = append(found, readAtMost(e.real, -1)...)
	}
	for _, name := range lists.Distinct(found, fs.DirEntry.Name) {
		below := entry{filepath.Join(e.path, name), filepath.Join(e.real, name), e.isInCopy}
		visit(below)
		if below.isMergedFolder() {
			below.walk(visit)
		}
	}
}

// isMergedFolder reports whether the job sees the entries of the user's folder along with its own.
func (e entry) isMergedFolder() bool {
	if !isFolder(e.path) || !isFolder(e.real) {
		return false
	}
	// An overlay marks a folder that the job has made in the place of another.
	opaque := make([]byte, 1)
	_, err := unix.Getxattr(e.path, "user.overlay.opaque", opaque)
	return err != nil || opaque[0] != 'y'
}

func (k *Kept) isLinkToOriginal(e entry) bool {
	target, _ := os.Readlink(e.path) // most entries are no links
	return target == k.plan.fileCopy().originals+e.real
}

func isFolder(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}

func (k *Kept) describe(e entry) original {
	info, err := os.Lstat(e.real)
	if err != nil {
		return original{}
	}
	found := original{exists: true, kind: info.Mode().Type()}
	if e.isMergedFolder() || k.isLinkToOriginal(e) {
		return found
	}
	found.inode = info.Sys().(*syscall.Stat_t).Ino
	found.changed = findLatestChange(e.real, k.began.UnixNano())
	return found
}

// findLatestChange returns the latest change time in a tree, or the first that it finds from some time on.
func findLatestChange(root string, enough int64) (latest int64) {
	visit := func(path string, _ fs.DirEntry, _ error) error {
		var stat unix.Stat_t
		if unix.Lstat(path, &stat) == nil {
			latest = max(latest, stat.Ctim.Nano())
		}
		if latest >= enough {
			return fs.SkipAll
		}
		return nil
	}
	filepath.WalkDir(root, visit) //nolint:errcheck // visit returns none
	return latest
}
