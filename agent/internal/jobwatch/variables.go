package jobwatch

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// allVariables stands in the journal for a copy of the whole environment.
const allVariables = "*"

// memorySetting matches the names by which libraries choose a data type, a kind of attention, or where tensors lie.
// Libraries look up hundreds of other variables, for their logs, caches and networks.
var memorySetting = lazyregexp.New(
	`(^|_)(PRECISION|DTYPE|FP8|FP16|BF16|ATTN|ATTENTION|OFFLOAD|CHECKPOINTING|USE_FSDP|USE_DEEPSPEED)($|_)`)

// findWanted returns those of the run's withheld variables that the job has asked for. Its own code may have looked one
// up, or a shell script may use it. If a library has looked, the job's files or its command must name the variable too,
// as those of click and Hydra do, unless it is plainly about memory.
func (c *collector) findWanted() []string {
	askedByJob := map[string]bool{}
	askedByLibrary := map[string]bool{}
	for _, entry := range c.noted.variables {
		name := filepath.Base(entry)
		if c.isLibrary(filepath.Dir(entry)) {
			askedByLibrary[name] = true
		} else {
			askedByJob[name] = true
		}
	}
	var ownTexts []string
	isNamed := func(name string) bool {
		if ownTexts == nil {
			ownTexts = c.readOwnTexts()
		}
		mention := regexp.MustCompile(`(["'${]|env:)` + regexp.QuoteMeta(name) + `\b`)
		return slices.ContainsFunc(ownTexts, mention.MatchString)
	}
	return lists.Keep(c.Withheld, func(name string) bool {
		mayBeAsked := askedByLibrary[name] || askedByJob[allVariables]
		isAsked := askedByJob[name] || c.isUsedByShell(name)
		isLibrarySetting := askedByLibrary[name] && memorySetting().MatchString(name)
		if isAsked || isLibrarySetting {
			return true
		}
		return mayBeAsked && isNamed(name)
	})
}

func (c *collector) isLibrary(file string) bool {
	isFrozen := strings.HasPrefix(filepath.Base(file), "<frozen")
	return isFrozen || strings.Contains(file, "-packages/") || c.findOrigin(file).isInstalled()
}

// readOwnTexts returns the command, and the job's code and settings without the lines that are comments.
func (c *collector) readOwnTexts() []string {
	texts := []string{strings.Join(c.Words, " ")}
	for part, paths := range c.sources {
		if kind, _ := part.Split(); kind != proto.PartFile && kind != proto.PartFiles {
			continue
		}
		for _, path := range paths {
			text, _ := readText(path, maxSettingsBytes)
			texts = append(texts, commentLine().ReplaceAllString(text, ""))
		}
	}
	return texts
}

// isUsedByShell reports whether the command or one of its shell scripts expands a variable that none of them has set.
func (c *collector) isUsedByShell(name string) bool {
	text := strings.Join(c.shellTexts, "\n")
	if !strings.Contains(text, name) {
		return false
	}
	quoted := regexp.QuoteMeta(name)
	use := regexp.MustCompile(`\$\{?` + quoted + `\b`).FindStringIndex(text)
	if use == nil {
		return false
	}
	// An assignment counts once its command has ended, so that DTYPE=${DTYPE:-float16} is a use.
	assignment := regexp.MustCompile(`(^|[\s;])(` + quoted + `=|for ` + quoted + ` in )[^\n;&]*[\n;&]`)
	return !assignment.MatchString(text[:use[0]])
}
