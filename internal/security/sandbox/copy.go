package sandbox

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// Package snapshot knows these two names, and takes them out of the file names in stacks.
	copyName, originalsName = "/sandbox-copy", "/sandbox-originals"
	// maxEntries is how many entries of a named folder are laid out before the job starts.
	maxEntries = 5000
	// maxLinks is how many symbolic links Linux follows in one path.
	maxLinks = 40
)

// fileCopy is a throwaway copy of the file system that starts as links to the originals.
// A link is replaced by a real folder or file just before the job changes it.
type fileCopy struct {
	root      string // the copy of "/"
	originals string // where the job sees the real "/", read-only
	linkRoot  string // is put before the target of the user's own absolute links
}

func (p plan) fileCopy() fileCopy {
	c := fileCopy{root: p.Scratch + copyName, originals: p.Scratch + originalsName}
	if p.Mode == landlockOnly {
		c.linkRoot = c.root
	}
	return c
}

// OriginalPath returns the user's name of a file that the job may have seen in a copy.
func OriginalPath(path string) string {
	for _, name := range []string{copyName, originalsName} {
		if _, original, found := strings.Cut(path, name+"/"); found {
			path = "/" + original
		}
	}
	return path
}

// add lays out a folder. Jobs walk through named folders, and os.walk does not follow links,
// so their subfolders become real too, breadth first, except for hidden ones and environments.
func (c fileCopy) add(f folder) error {
	if err := c.makeFolder(f.Path); err != nil {
		return err
	}
	left := maxEntries
	for queue := []string{f.Path}; f.Named && len(queue) > 0; queue = queue[1:] {
		path := queue[0]
		entries := readAtMost(path, left+1)
		if len(entries) > left || exists(path+"/pyvenv.cfg") || exists(path+"/conda-meta") || c.makeFolder(path) != nil {
			continue
		}
		left -= len(entries)
		for _, entry := range entries {
			below := filepath.Join(path, entry.Name())
			if entry.IsDir() && entry.Name()[0] != '.' && !isSystem(below) && below != filepath.Dir(c.root) {
				queue = append(queue, below)
			}
		}
	}
	return nil
}

// makeFolder gives the copy a real folder at a path that has no symbolic link in the original.
func (c fileCopy) makeFolder(path string) error {
	if info, err := os.Lstat(c.root + path); err == nil && info.IsDir() && !c.isBelowLink(path) {
		return nil
	}
	if path != "/" {
		if err := c.makeFolder(filepath.Dir(path)); err != nil {
			return err
		}
	}
	return c.replace(path, path, true)
}

func (c fileCopy) isBelowLink(path string) bool {
	_, err := os.Readlink(c.root + path)
	return path != "/" && (err == nil || c.isBelowLink(filepath.Dir(path)))
}

// prepareWrite replaces the links to folders along a path. If the job is about to change the
// file at its end, that link is replaced too, by an empty file unless the content is needed.
func (c fileCopy) prepareWrite(path string, changesFile, needsContent bool) error {
	current, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0 && links < maxLinks; {
		current, rest = filepath.Join(current, rest[0]), rest[1:]
		target, err := os.Readlink(c.root + current)
		if err != nil {
			continue
		}
		original, isOurs := strings.CutPrefix(target, c.originals)
		info, err := os.Stat(original)
		switch {
		case isOurs && (err != nil || isSystem(original) && original != "/dev"):
			return nil
		case isOurs && (info.IsDir() || changesFile && info.Mode().IsRegular()):
			if err := c.replace(current, original, needsContent); err != nil {
				return err
			}
		case isOurs || len(rest) == 0 && !changesFile || filepath.IsAbs(target) && !strings.HasPrefix(target, c.linkRoot):
			return nil
		default: // a link of the user or the job
			links, current, target = links+1, filepath.Dir(current), strings.TrimPrefix(target, c.linkRoot)
			if rest = append(strings.Split(target, "/"), rest...); filepath.IsAbs(target) {
				current = "/"
			}
		}
	}
	return nil
}

// replace puts a copy of a file, or of a folder's list of entries, in the place of its link.
func (c fileCopy) replace(path, original string, needsContent bool) error {
	next, place := c.root+"-next", filepath.Join(c.root, path)
	defer os.RemoveAll(next)
	info, err := os.Stat(original)
	if err == nil && info.IsDir() {
		err = c.linkEntries(next, original)
	} else if err == nil {
		err = copyFile(next, original, needsContent)
	}
	// An exchange leaves no moment at which other threads miss the path, but NFS has none.
	if err != nil || unix.Renameat2(unix.AT_FDCWD, next, unix.AT_FDCWD, place, unix.RENAME_EXCHANGE) == nil {
		return err
	}
	os.Remove(place) //nolint:errcheck // there may be no link
	return os.Rename(next, place)
}

func (c fileCopy) linkEntries(to, original string) error {
	err := os.Mkdir(to, 0o755)
	for _, entry := range readAtMost(original, -1) {
		if err == nil {
			err = c.linkEntry(filepath.Join(to, entry.Name()), filepath.Join(original, entry.Name()), entry.Type())
		}
	}
	return err
}

// linkEntry puts a stand-in for one of the user's files or folders at a place in the copy.
func (c fileCopy) linkEntry(place, from string, kind fs.FileMode) error {
	target := c.originals + from
	if kind == fs.ModeSymlink {
		target, _ = os.Readlink(from)
		if filepath.IsAbs(target) {
			target = c.linkRoot + target
		}
	} else if kind.IsRegular() && filepath.Ext(from) == ".py" && copyFile(place, from, true) == nil {
		return nil // Python resolves the link to a script, and scripts write beside themselves
	}
	return os.Symlink(target, place)
}

func copyFile(to, original string, needsContent bool) error {
	from, err := os.Open(original)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return err
	}
	file, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	if needsContent {
		_, err = io.Copy(file, from)
	}
	return errors.Join(err, file.Close(), os.Chtimes(to, info.ModTime(), info.ModTime()))
}

// readAtMost returns up to n entries of a folder, or all if n is -1. An unreadable folder has none.
func readAtMost(path string, n int) []fs.DirEntry {
	folder, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer folder.Close()
	entries, _ := folder.ReadDir(n)
	return entries
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
