package dir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestPutSucceedsOnlyOnceTheFolderWithTheNewNameIsFlushed(t *testing.T) {
	d, err := New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	broken := errors.New("the disk failed")
	*d.flush = func(folder string) error {
		if _, err := os.Stat(filepath.Join(folder, "name")); err != nil {
			t.Errorf("the flushed folder lacks the object: %v", err)
		}
		return broken
	}
	if err := d.Put(t.Context(), "traces/name", strings.NewReader("x"), trace.Info{Size: 1}); !errors.Is(err, broken) {
		t.Errorf("got %v, want the error of the flush", err)
	}
}
