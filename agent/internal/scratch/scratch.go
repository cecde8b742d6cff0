// Package scratch makes the folder that {scratch} stands for, and removes from it only what the run has made.
//
// A file that is older than the run was moved in. A new file with an old modification time is in doubt: "cp -p" and tar
// make those, but so does a move from another file system, which leaves no other copy. The caller settles that.
//
// Start reading at New, then Folder.RemoveOwn.
package scratch

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// jobFile, in a Folder, has the name of the job. Its time is the run's beginning by the file system's own clock.
	jobFile = "/.job"
	// givenFolder is the one that the job gets. It may remove that, or put files beside it.
	givenFolder = "/scratch"
	// maxClockSkew is how far a file server's clock may be ahead of this machine's.
	maxClockSkew = time.Minute
)

// Folder is the path of one run's folder.
type Folder string

// New makes the folder for a run of a job. It has a new name each time.
func New(parent, job string) (Folder, error) {
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	folder, err := os.MkdirTemp(parent, "run-")
	if err != nil {
		return "", err
	}
	err = errors.Join(os.WriteFile(folder+jobFile, []byte(job), 0o600), os.Mkdir(folder+givenFolder, 0o700))
	return Folder(folder), err
}

// Given returns the empty folder that the job gets.
func (f Folder) Given() string { return string(f) + givenFolder }

// Job returns the job that the folder was made for, or "" if that is not known.
func (f Folder) Job() string {
	name, _ := os.ReadFile(string(f) + jobFile) // the agents of 0.14.0 wrote none
	return string(name)
}

// Rest has the paths of what a run has not certainly made itself.
type Rest struct {
	// Moved are older than the run. Doubtful are new, but claim to have been written at another time.
	Moved, Doubtful []string
}

// IsEmpty reports whether the run has made all that was in its folder.
func (r Rest) IsEmpty() bool { return len(r.Moved)+len(r.Doubtful) == 0 }

// RemoveOwn removes what the run has made, and the doubtful files that isCopy knows to have an original. If nothing
// else is left, the folder goes too. It follows no link. After an error, more may be left than the rest names.
//
// gone are the paths of older files and folders that the run is known to have removed elsewhere. What has the name of
// one was moved here, even if the job has changed it since.
func (f Folder) RemoveOwn(gone []string, isCopy func(path string) bool) (rest Rest, err error) {
	began := f.findBeginning()
	goneNames := map[string]bool{}
	for _, path := range gone {
		goneNames[filepath.Base(path)] = true
	}
	files, err := f.list()
	links := map[uint64]uint32{}
	for _, file := range files {
		links[file.Ino]++
	}
	for _, file := range slices.Backward(files) {
		switch {
		case !file.isFolder() && file.Nlink > links[file.Ino]: // it has another name elsewhere
		case file.isOlderThan(began), !file.isFolder() && f.leadsThrough(file.path, goneNames):
			rest.Moved = append(rest.Moved, file.path)
			continue
		case file.isDoubtful(began) && !isCopy(file.path):
			rest.Doubtful = append(rest.Doubtful, file.path)
			continue
		}
		if failed := os.Remove(file.path); !errors.Is(failed, unix.ENOTEMPTY) {
			err = errors.Join(err, failed)
		}
	}
	slices.Sort(rest.Moved)
	slices.Sort(rest.Doubtful)
	if rest.IsEmpty() && err == nil {
		err = os.RemoveAll(string(f))
	}
	return rest, err
}

// leadsThrough reports whether a file, or a folder that the job has put it in, has one of some names.
func (f Folder) leadsThrough(path string, names map[string]bool) bool {
	parts := strings.Split(strings.TrimPrefix(strings.TrimPrefix(path, f.Given()), string(f)), "/")
	return slices.ContainsFunc(parts, func(name string) bool { return names[name] })
}

// RemoveAll removes the folder whatever it holds.
func (f Folder) RemoveAll() error {
	_, err := f.list() // it opens read-only folders
	return errors.Join(err, os.RemoveAll(string(f)))
}

// MoveInto moves what is left of the folder into another on its file system, where it is no longer a Folder.
func (f Folder) MoveInto(parent string) error {
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	place := filepath.Join(parent, filepath.Base(string(f)))
	if err := os.Rename(string(f), place); err != nil {
		return err
	}
	return os.RemoveAll(place + jobFile)
}

// findBeginning returns when the run began. If that is not known, all files are older.
func (f Folder) findBeginning() time.Time {
	if info, err := os.Lstat(string(f) + jobFile); err == nil {
		return info.ModTime()
	}
	if folder, err := readFile(string(f)); err == nil && folder.hasBirth() {
		return timeOf(folder.Btime)
	}
	return time.Now().Add(maxClockSkew)
}

// list returns all that the run has left, each folder before its entries.
func (f Folder) list() (files []file, err error) {
	visit := func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == string(f)+jobFile {
			return err
		}
		found, err := readFile(path)
		// A job may have made read-only folders. WalkDir visits each before it lists it.
		if err == nil && entry.IsDir() && found.Mode&0o700 != 0o700 {
			err = os.Chmod(path, fs.FileMode(found.Mode).Perm()|0o700)
		}
		if err == nil && path != string(f) {
			files = append(files, found)
		}
		return err
	}
	err = filepath.WalkDir(string(f), visit)
	return files, err
}

type file struct {
	path string
	unix.Statx_t
}

func readFile(path string) (file, error) {
	found := file{path: path}
	const fields = unix.STATX_BASIC_STATS | unix.STATX_BTIME
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, fields, &found.Statx_t)
	return found, err
}

func (f file) isFolder() bool { return f.Mode&unix.S_IFMT == unix.S_IFDIR }

// hasBirth reports whether the file system tells when the file was made. Most servers of NFS do not.
func (f file) hasBirth() bool { return f.Mask&unix.STATX_BTIME != 0 }

func (f file) isOlderThan(began time.Time) bool { return f.hasBirth() && timeOf(f.Btime).Before(began) }

func (f file) isDoubtful(began time.Time) bool {
	modified := timeOf(f.Mtime)
	return !f.isFolder() && (modified.Before(began) || time.Until(modified) > maxClockSkew)
}

func timeOf(t unix.StatxTimestamp) time.Time { return time.Unix(t.Sec, int64(t.Nsec)) }

// Identity is the same for a file and for a copy that has kept its name and its time.
type Identity struct {
	Name string
	Stamp
	Digest [sha256.Size]byte
}

// Stamp is what can be compared of two files without reading them.
type Stamp struct{ Size, Modified int64 }

// StampOf returns the stamp of a file that exists.
func StampOf(info fs.FileInfo) Stamp { return Stamp{info.Size(), info.ModTime().UnixNano()} }

// Identify reads a file. It follows no link.
func Identify(path string) (Identity, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return Identity{}, err
	}
	id := Identity{Name: info.Name(), Stamp: StampOf(info)}
	if !info.Mode().IsRegular() {
		target, _ := os.Readlink(path) // a pipe has none
		id.Digest = sha256.Sum256([]byte(target))
		return id, nil
	}
	contents, err := os.Open(path)
	if err != nil {
		return id, err
	}
	defer contents.Close() //nolint:errcheck // nothing was written
	hash := sha256.New()
	_, err = io.Copy(hash, contents)
	hash.Sum(id.Digest[:0])
	return id, err
}
