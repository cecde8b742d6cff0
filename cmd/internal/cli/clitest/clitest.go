// Package clitest holds the checks that the tests of several command groups share. It
// runs no command line: those tests are in cmd/fleetctl. Start reading at App.
package clitest

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// App returns an App that reads stdin from in and discards its output.
func App(in io.Reader) *cli.App {
	return &cli.App{Streams: cli.Streams{In: in, Out: io.Discard, Err: io.Discard}, JSON: true}
}

// FuzzReader checks that read accepts each input or refuses it as wrong input.
func FuzzReader(f *testing.F, seeds []string, read func(*testing.T, []byte) error) {
	for _, seed := range seeds {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) { Refused(t, len(text), read(t, text)) })
}

// Refused is whether a command refused its input as it should: with the code of
// wrong input, and in no more words than the input has given cause for.
func Refused(t *testing.T, size int, err error) bool {
	t.Helper()
	if err == nil {
		return false
	}
	var coded *exitcode.Error
	if !errors.As(err, &coded) || coded.Code != exitcode.Usage {
		t.Errorf("no refusal of the input: %v", err)
	}
	if text := err.Error(); len(text) > 4000+200*size {
		t.Errorf("an error of %d bytes about %d: %.300q", len(text), size, text)
	}
	return true
}

// CheckWidth fails a test whose text has a line that a screen would break.
func CheckWidth(t *testing.T, text string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if n := len([]rune(strings.TrimRight(line, "\n"))); n > cli.ScreenWidth {
			t.Errorf("%d columns: %s", n, line)
		}
	}
}
