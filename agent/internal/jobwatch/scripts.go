package jobwatch

import (
	"path/filepath"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// scripts are the names of shell scripts that need no line with "#!".
const scripts = "*.sh *.bash *.mk makefile"

var (
	commentLine = lazyregexp.New(`(?m)^\s*#.*`)
	// shellWord also finds the parts of --config=a.yaml and of a:b, and takes ">" for a word.
	shellWord = lazyregexp.New("[^\\s\"'`;|&<>()=:,]+|>")
	// variablePrefix is what "$HERE/env.sh" and "$(dirname $0)/env.sh" leave before the file's name.
	variablePrefix = lazyregexp.New(`^(\$[^/]*)?/`)
)

func splitWords(text string) []string {
	return shellWord().FindAllString(commentLine().ReplaceAllString(text, ""), -1)
}

// readCommand notes the files that a command names, as if the job had read them or, after ">", written them. A shell
// keeps no journal, so this goes by the words. They are tried in these folders, and in any that they name.
func (c *collector) readCommand(words, folders []string) {
	redirects := false
	for _, word := range words {
		for _, path := range c.findPaths(word, folders) {
			c.noted.routes = append(c.noted.routes, path)
			if stampOf(path).mode.IsDir() {
				folders = lists.AddNew(folders, path)
			} else if isFile(path) {
				c.noted.note(path, use{read: !redirects, wrote: redirects, generated: redirects})
				c.readScript(path)
			}
		}
		redirects = word == ">"
	}
	c.namedFolders = lists.AddNew(c.namedFolders, folders...)
}

// findPaths returns the paths that a word may stand for.
func (c *collector) findPaths(word string, folders []string) []string {
	name, _, _ := strings.Cut(variablePrefix().ReplaceAllString(word, ""), "*") // src/*.py names the folder src
	if word == "make" {
		name = "Makefile"
	}
	paths := lists.Map(folders, func(folder string) string { return join(folder, name) })
	return append(paths, c.Place.resolve(strings.NewReplacer("$HOME/", "~/", "${HOME}/", "~/").Replace(word)))
}

// readScript reads a file as commands, if it is a script that neither Python nor this function has run.
func (c *collector) readScript(path string) {
	text, _ := readText(path, maxSettingsBytes)
	isScript := strings.HasPrefix(text, "#!") || is(scripts, filepath.Base(path))
	if isScript && !c.noted.files[path].ran && !is(system, c.namer.name(path)) {
		c.noted.note(path, use{ran: true})
		c.shellTexts = append(c.shellTexts, commentLine().ReplaceAllString(text, ""))
		c.readCommand(splitWords(text), []string{c.Place.Folder, filepath.Dir(path), filepath.Dir(realPath(path))})
	}
}
