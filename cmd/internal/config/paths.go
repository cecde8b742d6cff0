package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// atHome puts this machine's home folder in the place of ~ and $HOME, with which
// people begin a path; without a shell nobody else does.
func (f *Fleet) atHome() error {
	paths := []*string{&f.Traces.Dir, &f.Traces.CAFile, &f.Traces.KeysFile, &f.Queue.NKeyFile, &f.Queue.AgentNKeyFile, &f.Queue.CredsFile, &f.API.TokensFile}
	paths = append(paths, &f.Traces.AgentKeysFile)
	for _, files := range []*TLSFiles{&f.Queue.TLSFiles, &f.API.TLSFiles, &f.Raft} {
		paths = append(paths, &files.CAFile, &files.CertFile, &files.KeyFile)
	}
	for i := range f.Coordinators {
		paths = append(paths, &f.Coordinators[i].DataDir)
	}
	for _, path := range paths {
		first, rest, _ := strings.Cut(*path, "/")
		switch {
		case first == "~" || first == "$HOME" || first == "${HOME}":
			home, err := os.UserHomeDir()
			if err != nil {
				return fmt.Errorf("%q: this user has no home folder (%w); use an absolute path", *path, err)
			}
			*path = filepath.Join(home, rest)
		case strings.HasPrefix(first, "~") || strings.HasPrefix(first, "$"):
			return fmt.Errorf("%q: use an absolute path; only ~ and $HOME are expanded", *path)
		}
	}
	return nil
}
