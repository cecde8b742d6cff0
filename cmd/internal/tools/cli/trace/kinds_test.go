package trace

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"testing"

	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

func TestOnlyAConvertedSnapshotMayBeReplaced(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	packed, err := os.ReadFile("../../../../../storage/trace/snapshot/testdata/gnn-100.pickle.gz")
	must(err)
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	must(err)
	original, err := io.ReadAll(unpacked)
	must(err)
	parsed, err := snapshot.Read(bytes.NewReader(original))
	must(err)
	var converted bytes.Buffer
	must(snapshot.Write(&converted, parsed))

	mayReplace := func(file []byte) bool {
		return snapshotFile.Is(io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))))
	}
	if mayReplace(original) {
		t.Error("PyTorch's own snapshot may be replaced")
	}
	if !mayReplace(converted.Bytes()) {
		t.Error("a converted snapshot may not be replaced")
	}
}
