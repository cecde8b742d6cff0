package jobwatch

import (
	"path/filepath"
	"strings"
)

const (
	// maxScriptDepth is how many shell scripts may call one another and still be followed.
	maxScriptDepth = 3
	// maxScriptWords bounds the names that are tried for one command line or script.
	maxScriptWords = 64
)

// addScripts adds the shell scripts that some words name, and the scripts and settings that those name in turn.
// A shell keeps no journal, so this goes by their text. Names are looked for in each of the folders.
func (c *collector) addScripts(words, folders []string, depth int) {
	for _, name := range findFileNames(words) {
		for _, folder := range folders {
			path := name
			if !filepath.IsAbs(name) {
				path = filepath.Join(folder, name)
			}
			c.addScript(path, depth)
		}
	}
}

func (c *collector) addScript(path string, depth int) {
	name := c.namer.name(path)
	if c.noted.written[path] || c.noted.read[path] || isSystemFile(name) {
		return
	}
	found := c.reader.readFile(path, maxSettingsBytes)
	if !found.isText {
		return
	}
	text, _ := readAtMost(path, maxSettingsBytes) // it was readable a moment ago
	isScript := hasEnding(path, ".sh", ".bash") || strings.HasPrefix(string(text), "#!")
	if !isScript && !hasEnding(path, ".env") {
		return
	}
	c.addFile(path, found)
	c.noted.routes = appendNew(c.noted.routes, path)
	if depth > 1 {
		c.addScripts([]string{string(text)}, appendNew([]string{c.Place.Folder}, filepath.Dir(path)), depth-1)
	}
}

// findFileNames returns the words of some shell text that may name a script. Of "$HERE/env.sh" it returns env.sh too.
func findFileNames(texts []string) []string {
	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t\r\n\"'`;|&<>()=", r) }
	var names []string
	for _, word := range strings.FieldsFunc(strings.Join(texts, " "), isSeparator) {
		if strings.HasPrefix(word, "$") {
			_, word, _ = strings.Cut(word, "/")
		}
		mayBeProgram := strings.Contains(word, "/") && !hasEnding(word, ".py")
		if mayBeProgram || hasEnding(word, ".sh", ".bash", ".env") {
			names = appendNew(appendNew(names, word), strings.TrimPrefix(word, "/"))
		}
	}
	return names[:min(len(names), maxScriptWords)]
}
