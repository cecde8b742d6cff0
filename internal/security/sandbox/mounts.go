package sandbox

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// cover is a folder that is shown in the place of another.
type cover struct {
	source, target string
	isCopy         bool
}

// setUpNamespaces makes every file read-only, and covers the plan's folders with overlays or copies.
func (p plan) setUpNamespaces() error {
	c, writable, mounts := p.fileCopy(), append([]string{p.Scratch}, p.Shared...), listMounts()
	err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, "")
	if p.chooseNamespaces()&unix.CLONE_NEWUTS != 0 {
		// torchrun connects to the machine's name, which must therefore lead to the loopback.
		err = errors.Join(err, unix.Sethostname([]byte("localhost")))
	}
	if p.chooseNamespaces()&unix.CLONE_NEWNET != 0 {
		err = errors.Join(err, startLoopback())
	}
	if err != nil {
		return fmt.Errorf("set up the namespaces: %w", err)
	}
	if err := errors.Join(os.MkdirAll(c.originals, 0o700), makeReadOnly(mounts)); err != nil {
		return fmt.Errorf("make the files read-only: %w", err)
	}
	for _, path := range writable {
		err = errors.Join(err, bind(path, path), remount(path, 0))
	}
	if err := errors.Join(err, bind("/", c.originals)); err != nil {
		return fmt.Errorf("mount the writable folders: %w", err)
	}
	covers, err := p.makeCovers(mounts)
	if err != nil {
		return err
	}
	covers = append(covers, lists.Map(writable, func(path string) cover { return cover{source: path, target: path} })...)
	for i, next := range covers { // the first cover may hide the sources of the others
		if covers[i].source, err = pin(next.source); err != nil {
			return err
		}
	}
	for i, next := range covers {
		// A mount would follow a link in a copy, so the way to it must be real folders.
		if slices.ContainsFunc(covers[:i], func(outer cover) bool { return outer.isCopy && isInside(next.target, outer.target) }) {
			err = errors.Join(err, c.makeFolder(next.target))
		}
	}
	for _, next := range covers {
		err = errors.Join(err, bind(next.source, next.target))
	}
	return err
}

// makeCovers prepares an overlay or a copy for each folder that the cover of an outer one does not serve.
func (p plan) makeCovers(mounts []string) (covers []cover, err error) {
	c := p.fileCopy()
	for _, f := range lists.Keep(p.Folders, func(f folder) bool { return !isInside(f.Path, p.Shared...) }) {
		var outer *cover
		for j := range covers {
			if isInside(f.Path, covers[j].target) {
				outer = &covers[j]
			}
		}
		// An overlay would hide the mounts below it.
		fitsOverlay := !f.OtherGroup && !slices.ContainsFunc(mounts, func(m string) bool { return strings.HasPrefix(m, f.Path+"/") })
		if outer != nil && f.fitsInto(*outer) && f.isServedBy(outer.source) {
			continue
		}
		place := p.placeOfOverlay(f.Path)
		if fitsOverlay && p.mountOverlay(f.Path, place) && f.isServedBy(place) {
			covers = append(covers, cover{source: place, target: f.Path})
			continue
		}
		if err := c.add(f); err != nil {
			return nil, fmt.Errorf("copy the layout of %s: %w", f.Path, err)
		}
		if outer == nil || !outer.isCopy {
			covers = append(covers, cover{source: c.root + f.Path, target: f.Path, isCopy: true})
		}
	}
	return covers, nil
}

// fitsInto reports whether a cover is an overlay that can write in the folder.
func (f folder) fitsInto(outer cover) bool {
	return !outer.isCopy && !f.OtherGroup && len(f.Foreign) <= len(outer.target)
}

// isServedBy reports whether an overlay can do all that a job is likely to do in the folder.
func (f folder) isServedBy(overlay string) bool { return !f.Named || canRemoveFolders(overlay) }

// The place of an overlay has a name that begins with overlayPrefix. It holds the job's changes, and a file with the
// path of the folder that it covers.
const (
	overlayPrefix = "/overlay-"
	changesFolder = "/changes"
	coveredFile   = "/covers"
)

// placeOfOverlay is the same for a folder in every run.
func (p plan) placeOfOverlay(folder string) string {
	return fmt.Sprintf("%s%s%.8x", p.Scratch, overlayPrefix, sha256.Sum256([]byte(folder)))
}

// mountOverlay mounts an overlay of a folder at its place. Changes go to the disk if possible,
// since checkpoints are large, and else to memory. The kernel refuses Lustre and GPFS.
func (p plan) mountOverlay(folder, place string) bool {
	mount := func() bool {
		err := errors.Join(os.MkdirAll(place+changesFolder, 0o755), os.MkdirAll(place+"/work", 0o700),
			os.WriteFile(place+coveredFile, []byte(folder), 0o600))
		lower, noLower := pin(folder)
		upper, noUpper := pin(place)
		// With an index, the folder must not change between two mounts.
		options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s,userxattr,index=off",
			lower, upper+changesFolder, upper+"/work")
		return errors.Join(err, noLower, noUpper) == nil && unix.Mount("overlay", place, "overlay", 0, options) == nil
	}
	if os.MkdirAll(place, 0o700) != nil {
		return false
	}
	if p.IsKept && folder != sharedMemory {
		return mount() // from Linux 5.12 on, the place may lie inside the folder
	}
	return folder != sharedMemory && !isInside(place, folder) && mount() || unix.Mount("tmpfs", place, "tmpfs", 0, "") == nil && mount()
}

// canRemoveFolders reports whether an overlay has extended attributes, without which it cannot
// remove a folder that had files. One in memory has them only from Linux 6.6.
func canRemoveFolders(overlay string) bool {
	return unix.Setxattr(overlay, "user.oomfleet", []byte{1}, 0) == nil
}

// pin returns a name for a folder that later mounts do not change, and that needs no quoting.
func pin(folder string) (string, error) {
	fd, err := unix.Open(folder, unix.O_PATH|unix.O_CLOEXEC, 0)
	return "/proc/self/fd/" + strconv.Itoa(fd), err
}

func bind(source, target string) error {
	if err := unix.Mount(source, target, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("mount %s: %w", target, err)
	}
	return nil
}

func makeReadOnly(mounts []string) error {
	err := unix.MountSetattr(unix.AT_FDCWD, "/", unix.AT_RECURSIVE, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY})
	if errors.Is(err, unix.ENOSYS) { // before Linux 5.12
		for _, path := range mounts {
			// These errors mean that the mount is hidden, or out of the user's reach.
			if err := remount(path, unix.MS_RDONLY); err != nil && !slices.Contains([]error{unix.ENOENT, unix.EINVAL, unix.EACCES}, err) {
				return fmt.Errorf("%s: %w", path, err)
			}
		}
		return remount("/", unix.MS_RDONLY)
	}
	return err
}

// remount keeps the flags that a user namespace may not clear.
func remount(path string, flags uintptr) error {
	var info unix.Statfs_t
	if err := unix.Statfs(path, &info); err != nil {
		return err
	}
	kept := uintptr(info.Flags) & (unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC)
	return unix.Mount("", path, "", unix.MS_REMOUNT|unix.MS_BIND|kept|flags, "")
}

func listMounts() []string {
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	return lists.Map(readTable("/proc/self/mounts", 2), func(fields []string) string { return unescape.Replace(fields[1]) })
}

// readTable returns the rows of a file in /proc that have at least so many columns.
func readTable(path string, columns int) (rows [][]string) {
	text, _ := os.ReadFile(path) // a kernel without IPv6 has no table for it
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) >= columns {
			rows = append(rows, fields)
		}
	}
	return rows
}

func startLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	request, _ := unix.NewIfreq("lo") // only a long name fails
	request.SetUint16(unix.IFF_UP | unix.IFF_LOOPBACK | unix.IFF_RUNNING)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}
