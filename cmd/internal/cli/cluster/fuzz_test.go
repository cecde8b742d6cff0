package cluster

import (
	"bytes"
	"compress/gzip"
	"errors"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// packedBackup is the backup of a registry that holds nothing.
func packedBackup(f *testing.F) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if err := errors.Join(registry.New().View().WriteBackup(w), w.Close()); err != nil {
		f.Fatal(err)
	}
	return out.String()
}

func FuzzBackup(f *testing.F) {
	seeds := []string{packedBackup(f)}
	clitest.FuzzReader(f, seeds, func(_ *testing.T, text []byte) error {
		_, err := readBackup(text)
		return exitcode.WrongInput(err)
	})
}
