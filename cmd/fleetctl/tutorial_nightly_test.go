//go:build nightly && long

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

// TestTutorial follows docs/tutorial.md in an empty folder, with real torch on a virtual GPU.
func TestTutorial(t *testing.T) {
	python := torchtest.CUDAPython(t)
	t.Chdir("../..")
	checkout, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	binary := buildFleetctl(t)
	t.Setenv("PATH", strings.Join([]string{filepath.Dir(binary), filepath.Dir(python), os.Getenv("PATH")}, ":"))
	t.Setenv("PYTHONPATH", filepath.Join(checkout, "deploy", "python"))
	t.Setenv("OOMFLEET_SERVER", "")
	followTutorial(t, checkout, binary)
}

// followTutorial needs the binary, and a python3 with torch and the client, on the PATH.
func followTutorial(t *testing.T, checkout, binary string) {
	t.Helper()
	page := filepath.Join(checkout, "docs", "tutorial.md")
	t.Chdir(t.TempDir())
	saveShownFiles(t, page)
	for _, s := range slices.Concat(allowOtherFits(blocksOf(t, page, "console tutorial"))...) {
		words := shellWords(s.command)
		if slices.Contains(words, "--stay") {
			address, output := startDev(t, binary, words[1:]...)
			t.Setenv("OOMFLEET_SERVER", address) // port 7400 may be somebody else's
			s.check(t, output)
			continue
		}
		output, err := exec.CommandContext(t.Context(), words[0], words[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: $ %s: %v\n%s", s.at, s.command, err, output)
		}
		s.check(t, string(output))
	}
}

// saveShownFiles writes each block that a page says to save into the working directory.
func saveShownFiles(t *testing.T, page string) {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	shownFile := regexp.MustCompile("(?s) as `([\\w.]+)`:\n\n```\\w+\n(.*?)```")
	for _, match := range shownFile.FindAllSubmatch(text, -1) {
		if err := os.WriteFile(string(match[1]), match[2], 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
