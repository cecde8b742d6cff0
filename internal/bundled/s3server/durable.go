package s3server

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/s3response"
)

// folderBackend is versitygw's backend over a folder, which flushes nothing by itself.
type folderBackend struct {
	*posix.Posix
	// dir is Config.Dir, as an absolute path.
	dir   string
	agent Agent
	// sync is (*os.File).Sync, but for tests.
	sync func(*os.File) error
}

// PutObject returns once the object would survive a power cut.
func (b *folderBackend) PutObject(
	ctx context.Context, in s3response.PutObjectInput,
) (out s3response.PutObjectOutput, err error) {
	if in.Bucket == nil || in.Key == nil {
		return b.Posix.PutObject(ctx, in) // it says what is wrong
	}
	isAgent := b.isAgent(ctx)
	if isAgent && digestIn(*in.Key) == "" {
		return out, errDenied()
	}
	isForged := false
	// The contents come first: an object that is put again must not lose them to a cut between name and contents.
	out, err = b.PutObjectWithPostFunc(ctx, in, func(staged *os.File) error {
		isForged = isAgent && !hasDigest(staged, digestIn(*in.Key))
		if isForged {
			return errDenied()
		}
		return b.sync(staged)
	})
	if isForged {
		return out, errDenied()
	}
	if err != nil {
		return out, err
	}
	return out, b.syncObject(filepath.Join(*in.Bucket, *in.Key))
}

// syncObject flushes an object's metadata, and its name in each folder up to the server's own.
func (b *folderBackend) syncObject(name string) error {
	beside := filepath.Join(b.dir, metadataFolder, name)
	err := filepath.WalkDir(beside, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return b.syncPath(path)
	})
	if errors.Is(err, fs.ErrNotExist) { // the metadata is in extended attributes
		err = nil
	} else if err == nil {
		err = b.syncUpwards(filepath.Dir(beside))
	}
	return errors.Join(err, b.syncUpwards(filepath.Join(b.dir, bucketsFolder, name)))
}

func (b *folderBackend) syncUpwards(path string) error {
	for ; len(path) > len(b.dir); path = filepath.Dir(path) {
		if err := b.syncPath(path); err != nil {
			return err
		}
	}
	return b.syncPath(b.dir)
}

func (b *folderBackend) syncPath(path string) error {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) { // it was deleted meanwhile
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(b.sync(file), file.Close())
}
