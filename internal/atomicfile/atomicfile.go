// Package atomicfile replaces a file so that readers see the old content or the new,
// never a part. It does not sync the folder. Start reading at Write.
package atomicfile

import (
	"bufio"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// Write replaces path with what write produces. On an error the old file stays.
func Write(path string, mode fs.FileMode, write func(io.Writer) error) error {
	return WriteVia(filepath.Dir(path), path, mode, write)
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
