package runner

import (
	"embed"
	"io/fs"
	"regexp"
	"strings"
)

//go:embed runner.py
var script string

//go:embed oomfleet_*.py
var modules embed.FS

// wrappedImport matches an import from one of our modules that is spread over several lines.
var wrappedImport = regexp.MustCompile(`(?m)^(from oomfleet_\w+ import )\([^)]*\)`)

// Script returns the Python runner's source text, which needs no other file.
func Script() string { return Inline(script) }

// Inline makes one file of a Python script and the modules that it imports with "from oomfleet_x import ..." at its
// top level. The first import from a module is replaced with that module's text, and later ones are dropped. So all
// the modules share one namespace. They are looked for in this package and in the given folders.
func Inline(source string, folders ...fs.FS) string {
	joined := inliner{folders: append([]fs.FS{modules}, folders...), seen: map[string]bool{}}
	joined.add(source)
	return joined.text.String()
}

type inliner struct {
	folders []fs.FS
	seen    map[string]bool
	text    strings.Builder
}

func (in *inliner) add(source string) {
	for line := range strings.Lines(wrappedImport.ReplaceAllString(source, "$1")) {
		name, _, _ := strings.Cut(strings.TrimPrefix(line, "from "), " import ")
		module, isOurs := in.read(name)
		switch {
		case !isOurs:
			in.text.WriteString(line)
		case !in.seen[name]:
			in.seen[name] = true
			// Python takes this import only at the top of a file.
			in.add(strings.Replace(module, "from __future__ import annotations\n", "", 1))
		}
	}
}

func (in *inliner) read(name string) (text string, found bool) {
	if !strings.HasPrefix(name, "oomfleet_") {
		return "", false
	}
	for _, folder := range in.folders {
		if data, err := fs.ReadFile(folder, name+".py"); err == nil {
			return string(data), true
		}
	}
	return "", false
}
