package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

// sources holds the text of Go and Python files, by their path from the repository's root.
type sources map[string]string

// isSource leaves out test data, which imitates other people's code, and the scripts of published measurements.
func isSource(file string) bool {
	if strings.Contains("/"+file, "/testdata/") || strings.HasPrefix(file, "docs/measured/") {
		return false
	}
	return path.Ext(file) == ".go" || path.Ext(file) == ".py"
}

func readCommit(repository, commit string) (sources, error) {
	if _, err := git(repository, "cat-file", "-e", commit+"^{commit}"); err != nil {
		return nil, fmt.Errorf("cannot tell which lines are new without commit %s; "+
			"in a shallow clone, run `git fetch --unshallow` (%w)", commit, err)
	}
	archive, err := git(repository, "archive", "--format=tar", commit)
	if err != nil {
		return nil, err
	}
	files := sources{}
	reader := tar.NewReader(bytes.NewReader(archive))
	for {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read commit %s: %w", commit, err)
		}
		if !isSource(header.Name) {
			continue
		}
		text, err := io.ReadAll(reader)
		if err != nil {
			return nil, fmt.Errorf("read %s of commit %s: %w", header.Name, commit, err)
		}
		files[header.Name] = string(text)
	}
}

// readWorkTree includes changes and files that are not committed yet.
func readWorkTree(repository string) (sources, error) {
	names, err := git(repository, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	files := sources{}
	for name := range strings.SplitSeq(string(names), "\x00") {
		if !isSource(name) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(repository, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted, but still in git's index
		}
		if err != nil {
			return nil, err
		}
		files[name] = string(text)
	}
	return files, nil
}

func git(repository string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	command := exec.Command("git", args...)
	command.Dir = repository
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w: %s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}
