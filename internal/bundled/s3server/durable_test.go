package s3server

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/versity/versitygw/s3response"
)

func TestAnObjectIsOnTheDiskBeforeItIsAcknowledged(t *testing.T) {
	object := []string{"contents without a name", "/buckets/fleet/traces/a", "/buckets/fleet/traces", "/buckets/fleet"}
	t.Run("attributes or not, as the disk allows", func(t *testing.T) { checkFlushes(t, bucketsFolder, object) })
	t.Run("metadata beside the buckets", func(t *testing.T) {
		checkFlushes(t, metadataFolder, append(object, "/metadata/fleet/traces/a/meta/etag", "/metadata/fleet/traces"))
	})
}

// checkFlushes stores an object in a server's folder that already has some subfolder.
func checkFlushes(t *testing.T, subfolder string, want []string) {
	dir := t.TempDir()
	t.Chdir(dir) // the backend changes the folder, and this brings the test back
	if err := errors.Join(os.MkdirAll("buckets/fleet", 0o700), os.MkdirAll(subfolder, 0o700)); err != nil {
		t.Fatal(err)
	}
	backend, err := open(dir)
	if err != nil {
		t.Fatal(err)
	}
	var synced []string
	backend.sync = func(file *os.File) error {
		name := strings.TrimPrefix(file.Name(), dir)
		if _, err := os.Stat(filepath.Join(dir, "buckets/fleet/traces/a")); err != nil {
			name = "contents without a name"
		}
		synced = append(synced, name)
		return nil
	}
	put := func() error {
		_, err := backend.PutObject(t.Context(), s3response.PutObjectInput{
			Bucket: new("fleet"), Key: new("traces/a"), Body: strings.NewReader("abc"), ContentLength: new(int64(3))})
		return err
	}
	if err := put(); err != nil {
		t.Fatal(err)
	}
	for _, path := range want {
		if !slices.Contains(synced, path) {
			t.Errorf("%q is not among %q", path, synced)
		}
	}
	backend.sync = func(*os.File) error { return errors.New("the disk fails") }
	if put() == nil {
		t.Error("an object that could not be flushed was acknowledged")
	}
}
