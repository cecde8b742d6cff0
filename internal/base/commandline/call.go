package commandline

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// Call is a command line, seen as a call of one script. How that is started does not matter: python job.py and
// srun /opt/venv/bin/python -u src/job.py call the same.
type Call struct {
	// Script is the file's name without its folder, or the module's.
	Script string
	// file is the same for train.py and for the module app.train.
	file string
	// variables are those that are set before the script, as after env.
	variables []string
	// arguments follow the script, with --flag=value as two.
	arguments []string
}

var (
	flagWord     = lazyregexp.New(`^--?[A-Za-z]`)
	variableWord = lazyregexp.New(`^[A-Za-z_]\w*=`)
	shellProgram = lazyregexp.New(`^(ba|da|z)?sh$`)
)

// ParseTemplate reads an agents' command. Its script is the first word that is one, or else its program.
func ParseTemplate(words []string) Call {
	words = splitShellScript(words)
	for i, word := range words {
		isModule := i > 0 && words[i-1] == "-m"
		if isModule || isScript(word) {
			return newCall(words, i)
		}
	}
	isProgram := func(word string) bool { return word != "env" && !variableWord().MatchString(word) }
	return newCall(words, max(0, slices.IndexFunc(words, isProgram)))
}

// FindIn returns the call of the same script in another command line, if that has one.
func (c Call) FindIn(words []string) (_ Call, isFound bool) {
	words = splitShellScript(words)
	for at := range words {
		if nameFile(words, at) == c.file {
			return newCall(words, at), true
		}
	}
	return Call{}, false
}

// nameFile returns the name of the file that one of some words would run.
func nameFile(words []string, at int) string {
	if at > 0 && words[at-1] == "-m" {
		return words[at][strings.LastIndex(words[at], ".")+1:] + ".py"
	}
	return nameScript(words[at])
}

// splitShellScript replaces the script of sh -c with its words.
func splitShellScript(words []string) []string {
	for i := 2; i < len(words); i++ {
		if isShellScript(words, i) {
			unquoted := strings.NewReplacer(`"`, "", "'", "", ";", " ; ").Replace(words[i])
			return slices.Concat(words[:i-2], strings.Fields(unquoted), words[i+1:])
		}
	}
	return words
}

// nameScript gives all interpreters of Python one name, for a command such as python -c.
func nameScript(word string) string {
	name := path.Base(word)
	if strings.TrimRight(name, "0123456789.") == "python" {
		return "python"
	}
	return name
}

func newCall(words []string, script int) Call {
	c := Call{Script: nameScript(words[script]), file: nameFile(words, script)}
	c.variables = lists.Keep(words[:script], variableWord().MatchString)
	for _, word := range words[script+1:] {
		flag, value, hasValue := strings.Cut(word, "=")
		switch {
		case !isFlag(word):
			c.arguments = append(c.arguments, word)
		case hasValue:
			c.arguments = append(c.arguments, spellFlag(flag), value)
		default:
			c.arguments = append(c.arguments, spellFlag(flag))
		}
	}
	return c
}

func isFlag(word string) bool { return flagWord().MatchString(word) }

// spellFlag makes --max_length and --max-length one flag, as most parsers do.
func spellFlag(flag string) string { return strings.ReplaceAll(flag, "_", "-") }

// ReadNumbers returns the whole numbers that another call has in the place of one of this template's placeholders. It
// has none where the call leaves that argument out.
func (c Call) ReadNumbers(other Call, name string) (numbers []int) {
	for i, word := range slices.Concat(c.arguments, c.variables) {
		if !slices.ContainsFunc(Find(word), func(p Placeholder) bool { return p.Name == name }) {
			continue
		}
		pattern := matchPlaceholders(word, name)
		for _, counterpart := range c.listCounterparts(other, i, word) {
			match := pattern.FindStringSubmatch(counterpart)
			if match == nil {
				continue
			}
			if number, err := strconv.Atoi(match[1]); err == nil {
				numbers = append(numbers, number)
			}
		}
	}
	return numbers
}

// matchPlaceholders returns a pattern for a word with any values in it. It captures the digits of one placeholder.
func matchPlaceholders(word, captured string) *regexp.Regexp {
	var pattern strings.Builder
	done := 0
	for _, p := range Find(word) {
		pattern.WriteString(regexp.QuoteMeta(word[done:len(p.before)]))
		if p.Name == captured {
			pattern.WriteString(`(\d+)`)
		} else {
			pattern.WriteString(`.*?`)
		}
		done = len(word) - len(p.after)
	}
	return regexp.MustCompile("^" + pattern.String() + regexp.QuoteMeta(word[done:]) + "$")
}

// listCounterparts returns the words of another call that may stand for this one's argument or variable at some place.
func (c Call) listCounterparts(other Call, at int, word string) (words []string) {
	if at >= len(c.arguments) || strings.Contains(word, "=") { // it has its own name, as in model.length=512
		return slices.Concat(other.arguments, other.variables)
	}
	// An argument without a flag is the same if the flags around it are.
	for _, positions := range [][2][]int{c.pairPositionals(other, true), c.pairPositionals(other, false)} {
		if n := slices.Index(positions[0], at); n >= 0 && len(positions[0]) == len(positions[1]) {
			return []string{other.arguments[positions[1][n]]}
		}
	}
	// Otherwise it lies as far behind its flag, or behind the script.
	flag := at
	for flag >= 0 && !isFlag(c.arguments[flag]) {
		flag--
	}
	for i := -1; i+at-flag < len(other.arguments); i++ {
		isSameStart := i < 0 && flag < 0
		isSameFlag := i >= 0 && flag >= 0 && other.arguments[i] == c.arguments[flag]
		if isSameStart || isSameFlag {
			words = []string{other.arguments[i+at-flag]} // of a repeated flag, the last one counts
		}
	}
	return words
}

// pairPositionals returns the places of the arguments that belong to no flag, in this template and in another call.
// Nothing says whether a flag that only the other has takes a value, so the caller assumes that.
func (c Call) pairPositionals(other Call, newFlagsTakeValues bool) (positions [2][]int) {
	takesValue := func(flag string) bool {
		at := slices.Index(c.arguments, flag)
		if at < 0 {
			return newFlagsTakeValues
		}
		return at+1 < len(c.arguments) && !isFlag(c.arguments[at+1])
	}
	for side, arguments := range [][]string{c.arguments, other.arguments} {
		for i, word := range arguments {
			isValue := i > 0 && isFlag(arguments[i-1]) && takesValue(arguments[i-1])
			if !isFlag(word) && !isValue {
				positions[side] = append(positions[side], i)
			}
		}
	}
	return positions
}
