package secret_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/security/secret"
)

func TestWatchedFileIsRefusedOnceOthersMayReadIt(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	write := func(text string, mode os.FileMode) {
		os.Remove(path) //nolint:errcheck // there is none at first
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
	}
	write("marked-1", 0o600)
	var log bytes.Buffer
	file, err := secret.Watch(path, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	write("marked-2", 0o644)
	for range 2 {
		if got := file.Current().Reveal(); got != "marked-1" {
			t.Errorf("with a file that others can read, the secret is %q", got)
		}
	}
	write("marked-2", 0o600)
	if got := file.Current().Reveal(); got != "marked-2" {
		t.Errorf("after chmod, the secret is %q", got)
	}
	if strings.Count(log.String(), "chmod 600") != 1 || strings.Contains(log.String(), "marked") {
		t.Errorf("the log has\n%s", &log)
	}
}

func TestWatchedPipeIsReadOnce(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	fmt.Fprintln(w, "word")
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	file, err := secret.Watch(fmt.Sprint("/dev/fd/", r.Fd()), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	if got := file.Current().Reveal(); got != "word" || log.Len() > 0 {
		t.Errorf("the secret is %q, and the log has %q", got, &log)
	}
}
