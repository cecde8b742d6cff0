// Package atomicfile replaces a file so that readers see the old content or the new,
// never a part. It does not sync the folder. Start reading at Write.
package atomicfile

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// Write replaces path with what write produces. On an error the old file stays. A
// device or pipe, such as /dev/stdout, is written to and never replaced. A symbolic
// link stays, and the file behind it is replaced. mode is for a new file only.
func Write(path string, mode fs.FileMode, write func(io.Writer) error) error {
	info, err := os.Stat(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // such as links that form a circle
		return err
	}
	if err == nil && (!info.Mode().IsRegular() || path == os.Stdout.Name()) {
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			return err
		}
		return errors.Join(write(file), file.Close())
	}
	if err == nil {
		mode = info.Mode().Perm()
	}
	if path, err = followLinks(path); err != nil {
		return err
	}
	return WriteVia(filepath.Dir(path), path, mode, write)
}

// followLinks returns the file that a path stands for. Unlike with filepath.EvalSymlinks, only its folder must exist.
func followLinks(path string) (string, error) {
	folder, name := filepath.Split(path)
	folder, err := filepath.EvalSymlinks(folder + ".")
	if err != nil {
		return "", err
	}
	path = filepath.Join(folder, name)
	target, err := os.Readlink(path)
	switch {
	case err != nil: // it is no link
		return path, nil
	case filepath.IsAbs(target):
		return followLinks(target)
	}
	return followLinks(folder + "/" + target)
}

// WriteVia is Write with the temporary file in tempDir, on the same file system.
func WriteVia(tempDir, path string, mode fs.FileMode, write func(io.Writer) error) error {
	file, err := renameio.NewPendingFile(path, renameio.WithTempDir(tempDir), renameio.WithStaticPermissions(mode))
	if err != nil {
		return err
	}
	defer file.Cleanup()
	buffered := bufio.NewWriter(file)
	if err := write(buffered); err != nil {
		return err
	}
	if err := buffered.Flush(); err != nil {
		return err
	}
	return file.CloseAtomicallyReplace()
}

// WriteFile replaces path with data.
func WriteFile(path string, data []byte, mode fs.FileMode) error {
	return renameio.WriteFile(path, data, mode, renameio.WithTempDir(filepath.Dir(path)))
}
