package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// keyFiles returns the settings that name keys, certificates and tokens.
func (f *Fleet) keyFiles() []*string {
	paths := []*string{&f.Traces.CAFile, &f.Traces.KeysFile, &f.Traces.AgentKeysFile, &f.API.TokensFile}
	paths = append(paths, &f.Queue.NKeyFile, &f.Queue.AgentNKeyFile, &f.Queue.CredsFile)
	for _, files := range []*TLSFiles{&f.Queue.TLSFiles, &f.API.TLSFiles, &f.Raft} {
		paths = append(paths, &files.CAFile, &files.CertFile, &files.KeyFile)
	}
	return paths
}

// UseFilesIn prepares the check of a folder that has yet to be copied to the default place. Each file that is named
// there and that the folder has is taken from the folder. It reports whether there was any.
func (f *Fleet) UseFilesIn(folder string) (found bool) {
	installed := filepath.Dir(DefaultFile)
	folder, err := filepath.Abs(folder)
	if err != nil || folder == installed {
		return false
	}
	for _, path := range f.keyFiles() {
		local := filepath.Join(folder, filepath.Base(*path))
		if _, err := os.Stat(local); err == nil && filepath.Dir(*path) == installed {
			*path = local
			found = true
		}
	}
	return found
}

// atHome puts this machine's home folder in the place of ~ and $HOME, with which
// people begin a path; without a shell nobody else does.
func (f *Fleet) atHome() error {
	paths := append(f.keyFiles(), &f.Traces.Dir)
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
