package doctor

import (
	"bytes"
	"errors"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
)

func FuzzLog(f *testing.F) {
	seeds := []string{"CUDA out of memory. Tried to allocate 2.00 GiB. GPU 0 has a total capacity of 31.37 GiB of which 1.20 GiB is free.\n", "all is well\n", "\x80\x04", "PAR1\x15"}
	clitest.FuzzReader(f, seeds, func(t *testing.T, text []byte) error {
		log, err := (&app{clitest.App(bytes.NewReader(text))}).readLog("-")
		if errors.Is(err, errRecording) {
			_, err = diagnoseRecording(t.Context(), "-")
			return err
		}
		if err == nil && (log.Reading.Kind == "" || kindMeanings[log.Reading.Kind] == "") {
			t.Errorf("read as %+v", log.Reading)
		}
		return err
	})
}
