package commandline

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

var (
	// outputName matches the names that scripts give to the place of their results.
	outputName = lazyregexp.New(
		`(?i)(^|[ .])-{0,2}(o|(out|outputs?|save|results?)(-?(dir|directory|folder|file|filename|path|prefix))?)$`)
	// shellArguments matches "$@" and $1, by which the script of sh -c gets the words that follow it.
	shellArguments = lazyregexp.New(`\$\{?[@*1-9]`)
)

// CheckParts says why a sweep of a command in two parts would run the real job, overwrite its output, or measure
// something else than a matrix says. It returns nil for a command in one part.
func CheckParts(words []string) error {
	if !slices.Contains(words, SweepMarker) {
		return nil
	}

	p := SplitParts(words)
	if slices.Contains(p.Sweep, SweepMarker) {
		return fmt.Errorf("it has %s twice: put all arguments for a sweep after one", SweepMarker)
	}
	if len(p.Sweep) == 1 && strings.Contains(p.Sweep[0], " ") {
		return errors.New("its sweep part is one word with spaces, and no shell splits it: " +
			"put commas between the arguments")
	}
	compared := p.Compare()
	if len(compared.Added)+len(compared.Changed) == 0 {
		return errors.New("its arguments for a sweep change nothing, so a sweep would run the real job: " +
			"add those that shorten it or send its output to {scratch}, or write the command in one part")
	}
	if !passesArgumentsOn(p.Job) {
		return errors.New(`its shell script would not get the arguments for a sweep, and so would run the real job: ` +
			`pass them on, as in [sh, -c, 'python job.py "$@"', sh]`)
	}

	for _, kept := range compared.Kept {
		isRepeated := slices.ContainsFunc(parseArguments(p.Sweep), kept.hasNameOf)
		if kept.namesOutput() && !kept.UsesScratch() && !isRepeated {
			return fmt.Errorf("a sweep would write to the real job's output, %.200s: give the arguments for a sweep "+
				"a path in {scratch} for it, or repeat it there if the job does not write to it", kept)
		}
	}
	return checkPlaceholdersAreSwept(p)
}

func (a Argument) namesOutput() bool {
	if len(a.Values) == 0 {
		return false
	}
	_, isBoolean := ParseBoolean(a.Values[0])
	return outputName().MatchString(a.Name) && !isBoolean && !strings.HasPrefix(a.Values[0], "/dev/")
}

// passesArgumentsOn reports whether words that are added to a command line reach its job. The first word after the
// script of sh -c is only the shell's own name.
func passesArgumentsOn(words []string) bool {
	for at, word := range words {
		if isShellScript(words, at) {
			return shellArguments().MatchString(word) && at+1 < len(words)
		}
	}
	return true
}

// checkPlaceholdersAreSwept fails if the real job gets a size or a parameter that no run of a sweep does.
func checkPlaceholdersAreSwept(p Parts) error {
	swept := Find(p.Swept()...)
	for _, own := range Find(p.Job...) {
		isSwept := slices.ContainsFunc(swept, func(other Placeholder) bool { return other.Name == own.Name })
		if !isSwept && own.Name != "scratch" && !own.IsOptional() {
			return fmt.Errorf("its arguments for a sweep replace %s, so no sweep would measure what the real job "+
				"needs with it: leave that argument out of them", own)
		}
	}
	return nil
}
