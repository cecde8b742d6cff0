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
	for name, folders := range map[string][]string{
		"attributes or not, as the disk allows": {"buckets/fleet"},
		"metadata beside the buckets":           {"buckets/fleet", metadataFolder},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			t.Chdir(dir) // the backend changes the folder, and this brings the test back
			for _, folder := range folders {
				if err := os.MkdirAll(filepath.Join(dir, folder), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			backend, err := open(dir)
			if err != nil {
				t.Fatal(err)
			}
			object := filepath.Join(dir, "buckets/fleet/traces/a")
			var synced []string
			var failure error
			backend.sync = func(file *os.File) error {
				name := strings.TrimPrefix(file.Name(), dir)
				if _, err := os.Stat(object); err != nil {
					name = "contents without a name"
				}
				synced = append(synced, name)
				return failure
			}
			put := func() error {
				_, err := backend.PutObject(t.Context(), s3response.PutObjectInput{
					Bucket: new("fleet"), Key: new("traces/a"), Body: strings.NewReader("abc"), ContentLength: new(int64(3))})
				return err
			}
			if err := put(); err != nil {
				t.Fatal(err)
			}
			want := []string{"contents without a name", "/buckets/fleet/traces/a", "/buckets/fleet/traces", "/buckets/fleet", ""}
			if len(folders) > 1 {
				want = append(want, "/metadata/fleet/traces/a/meta/etag", "/metadata/fleet/traces")
			}
			for _, path := range want {
				if !slices.Contains(synced, path) {
					t.Errorf("%q is not among %q", path, synced)
				}
			}
			if failure = errors.New("the disk fails"); put() == nil {
				t.Error("an object that could not be flushed was acknowledged")
			}
		})
	}
}
