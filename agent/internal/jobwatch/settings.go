package jobwatch

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

const settingsVariable = `PYTORCH_(CUDA_|HIP_)?ALLOC_CONF`

var (
	settingsInShell  = lazyregexp.New(`\b` + settingsVariable + `\b`)
	settingsInPython = lazyregexp.New(`["']` + settingsVariable + `["']`)
)

// touchesSettings reports whether the job concerns itself with the settings of PyTorch's allocator. Its Python
// processes note that in the journal. But a shell keeps none, and a launcher may give its child the variable without
// touching its own environment, so the job's scripts and code are searched for the names too.
func (c *collector) touchesSettings() bool {
	if c.noted.touchesSettings || slices.ContainsFunc(c.shellTexts, settingsInShell().MatchString) {
		return true
	}

	namesVariable := func(path string) bool {
		if c.isLibrary(path) { // torch itself lists the names
			return false
		}
		text, _ := readText(path, maxSettingsBytes)
		return strings.Contains(text, "ALLOC_CONF") &&
			settingsInPython().MatchString(commentLine().ReplaceAllString(text, ""))
	}
	for part, paths := range c.sources {
		if part.IsCode() && slices.ContainsFunc(paths, namesVariable) {
			return true
		}
	}
	return false
}
