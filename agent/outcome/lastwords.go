package outcome

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

var (
	// launcherLog is a line that torchrun logs, in the forms of torch 1.12 to 2.16.
	launcherLog = lazyregexp.New(`^(?:[DIWE]\d{4} [\d:.]+ .*torch/distributed/|` +
		`(?:\[[^\]]+\] |[A-Z]+:)torch\.distributed\.(?:elastic|run|launch))`)
	// launcherError ends the traceback of a launcher whose child has failed.
	launcherError = lazyregexp.New(`^(?:torch\.distributed\.\S+\.ChildFailedError|subprocess\.CalledProcessError)\b`)
	// exitWarning is what torch's C++ code logs while a process ends.
	exitWarning = lazyregexp.New(`^\[W\d* [^\]]*\.(?:cpp|h|hpp):\d+\]`)
	rankPrefix  = lazyregexp.New(`^\[(?:rank|default)\d+\]: ?`)
)

// quoteLastWords returns the whole exception that ends a Python traceback, and of any other text the last line. It
// passes over what a launcher has said after its script.
func quoteLastWords(stderr string) string {
	lines := keepScriptLines(strings.Split(strings.TrimSpace(stderr), "\n"))
	from := len(lines) - 1
	for i, line := range lines[:from] {
		if strings.HasPrefix(line, `  File "`) {
			if next := slices.IndexFunc(lines[i:], func(line string) bool { return !strings.HasPrefix(line, " ") }); next > 0 {
				from = i + next
			}
		}
	}
	// What follows a few lines later is the output of a program that went on.
	const maxExceptionLines = 6
	if len(lines)-from > maxExceptionLines {
		from = len(lines) - 1
	}
	return strings.Join(lists.Map(lines[from:], excerpt), " ")
}

// keepScriptLines returns the lines of a launcher's script. If that has said nothing, they are the launcher's own
// up to its traceback, since those name the signal or the exit code. It never returns none.
func keepScriptLines(lines []string) []string {
	lines = lists.Map(lines, func(line string) string { return rankPrefix().ReplaceAllString(line, "") })
	beforeBanner := cutLauncherError(lines)
	own := lists.Keep(beforeBanner, func(line string) bool {
		isTorchs := launcherLog().MatchString(line) || exitWarning().MatchString(line)
		return !isTorchs && strings.TrimSpace(line) != ""
	})
	switch {
	case len(own) > 0:
		return own
	case len(beforeBanner) > 0:
		return beforeBanner
	}
	return lines
}

// cutLauncherError drops all from the beginning of a launcher's traceback.
func cutLauncherError(lines []string) []string {
	end := slices.IndexFunc(lines, launcherError().MatchString)
	for i := end; i >= 0; i-- {
		if strings.HasPrefix(lines[i], "Traceback (most recent call last)") {
			return lines[:i]
		}
	}
	return lines
}
