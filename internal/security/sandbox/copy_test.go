package sandbox

import (
	"testing"

	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

func TestAnswersNameTheUsersFilesAndNotTheCopy(t *testing.T) {
	const original = "/project/train.py"
	c := plan{Options: Options{Scratch: "/tmp/fleetctl-dry-run-1/sandbox"}}.fileCopy()
	for _, path := range []string{original, c.root + original, c.originals + original} {
		site := snapshot.NewStackTable().Add([]snapshot.Frame{{File: path, Line: 1}})
		if got := site.Frames()[0].File; got != original || OriginalPath(path) != original {
			t.Errorf("%s is %s in a stack, and %s elsewhere", path, got, OriginalPath(path))
		}
	}
}
