package commandline

import (
	"path"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// SweepMarker is the word between the two parts of a command. The real job comes before it, and the arguments for a
// sweep come after it.
const SweepMarker = "sweep:"

// Parts are the real job and the arguments for a sweep, which shorten it, pad it or move its output.
type Parts struct {
	Job []string
	// Sweep is empty for a command in one part.
	Sweep []string
}

// SplitParts divides a command at its first SweepMarker.
func SplitParts(words []string) Parts {
	at := slices.Index(words, SweepMarker)
	if at < 0 {
		return Parts{Job: words}
	}
	return Parts{Job: words[:at:at], Sweep: words[at+1:]}
}

// Argument is a flag with the values that follow it, a word like key=value, or a word without a name.
type Argument struct {
	// Name is spelt with hyphens. It is empty for a word without a name, and "--set steps" for --set steps=5.
	Name   string
	Values []string
	words  []string
}

// String returns the argument as the command has it.
func (a Argument) String() string { return strings.Join(a.words, " ") }

func (a Argument) equals(other Argument) bool {
	return a.Name == other.Name && slices.Equal(a.Values, other.Values)
}

// UsesScratch reports whether the argument names the folder {scratch}, or something in it.
func (a Argument) UsesScratch() bool { return strings.Contains(a.String(), "{scratch}") }

var (
	// settingWord is one like trainer.max_steps=5, in front of which Hydra allows plus signs.
	settingWord = lazyregexp.New(`^\+{0,2}[A-Za-z_][\w.-]*=`)
	switchWord  = lazyregexp.New(`^\{--?[\w.-]+\}$`)
)

// parseArguments groups the words that follow a script. Nothing says how many values a flag takes, so it gets all up to
// the next name.
func parseArguments(words []string) (arguments []Argument) {
	takesValues := false
	for _, word := range words {
		name, value, hasValue := strings.Cut(word, "=")
		name = spellFlag(strings.TrimLeft(name, "+"))
		isNamed := isFlag(word) || settingWord().MatchString(word)
		last := len(arguments) - 1

		switch {
		case switchWord().MatchString(word):
			arguments = append(arguments, Argument{Name: strings.Trim(name, "{}")})
			takesValues = false
		case isFlag(word) && !hasValue:
			arguments = append(arguments, Argument{Name: name})
			takesValues = true
		case isNamed && !isFlag(word) && takesValues && arguments[last].Values == nil:
			arguments[last].Name += " " + name
			arguments[last].Values = []string{value}
			takesValues = false
		case isNamed:
			arguments = append(arguments, Argument{Name: name, Values: []string{value}})
			takesValues = false
		case takesValues:
			arguments[last].Values = append(arguments[last].Values, word)
		default:
			arguments = append(arguments, Argument{Values: []string{word}})
		}

		current := &arguments[len(arguments)-1]
		current.words = append(current.words, word)
	}
	return arguments
}

// findArguments returns where the job's own arguments begin: after its script, its module or the code of -c, or else
// after its program.
func findArguments(words []string) int {
	for i, word := range words {
		followsOption := i > 0 && (words[i-1] == "-m" || words[i-1] == "-c")
		if followsOption || isScript(word) || isShellScript(words, i) {
			return i + 1
		}
	}
	return min(1, len(words))
}

func isScript(word string) bool {
	return slices.Contains([]string{".py", ".pyz", ".sh", ".bash"}, path.Ext(word))
}

// isShellScript reports whether one of some words is the script of sh -c.
func isShellScript(words []string, at int) bool {
	return at >= 2 && strings.HasSuffix(words[at-1], "c") && shellProgram().MatchString(path.Base(words[at-2]))
}

// Swept returns the command line that a sweep runs. An argument for the sweep takes the place of the job's own, if the
// job has just one of that name, and with as many values. Any other is added at the end, where most parsers let it win.
func (p Parts) Swept() []string {
	if len(p.Sweep) == 0 {
		return p.Job
	}

	start := findArguments(p.Job)
	own := parseArguments(p.Job[start:])
	arguments := slices.Clone(own)
	isReplaced := map[int]bool{}
	for _, given := range parseArguments(p.Sweep) {
		at := findReplaced(own, given)
		if at < 0 || isReplaced[at] {
			arguments = append(arguments, given)
			continue
		}
		arguments[at] = given
		isReplaced[at] = true
	}

	words := slices.Clone(p.Job[:start])
	for _, argument := range arguments {
		words = append(words, argument.words...)
	}
	return words
}

// findReplaced returns the place of the job's argument that one for the sweep replaces, or -1.
func findReplaced(own []Argument, given Argument) int {
	at := slices.IndexFunc(own, given.hasNameOf)
	if at < 0 || len(own[at].Values) != len(given.Values) || slices.ContainsFunc(own[at+1:], given.hasNameOf) {
		return -1
	}
	return at
}

func (a Argument) hasNameOf(other Argument) bool { return a.Name != "" && a.Name == other.Name }

// Comparison says how a sweep's arguments differ from the real job's.
type Comparison struct {
	// Kept are those of the job that hold in a sweep too.
	Kept []Argument
	// Added are those for the sweep whose name the job does not have, and Changed those that it has with other values.
	Added, Changed []Argument
}

// Compare also looks into the script of sh -c.
func (p Parts) Compare() (c Comparison) {
	words := splitShellScript(p.Job)
	own := parseArguments(words[findArguments(words):])

	for _, given := range parseArguments(p.Sweep) {
		switch {
		case given.Name != "" && slices.ContainsFunc(own, given.equals):
		case slices.ContainsFunc(own, given.hasNameOf):
			c.Changed = append(c.Changed, given)
		default:
			c.Added = append(c.Added, given)
		}
	}

	c.Kept = slices.DeleteFunc(own, func(a Argument) bool { return slices.ContainsFunc(c.Changed, a.hasNameOf) })
	return c
}
