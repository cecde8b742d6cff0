package measure

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// skipsHook matches Python with an option that skips PYTHONPATH or sitecustomize.
const skipsHook = `python[\d.]* (?:-[bBdiOPqsuv]+ |-[WX] ?\S+ )*-[bBdiOPqsuv]*([EIS])`

var (
	commandSkipsHook = regexp.MustCompile(`^` + skipsHook)
	lineSkipsHook    = regexp.MustCompile(`\b` + skipsHook)
	setsPath         = regexp.MustCompile(`\bPYTHONPATH=|(?:\bunset|-u) PYTHONPATH\b|\benv -i\b`)
	readsPath        = regexp.MustCompile(`\$\{?PYTHONPATH\b`)
	shellName        = regexp.MustCompile(`\b(?:ba|da|z|k)?sh\b`)
)

func (j Job) checkPythonOptions() error {
	if m := commandSkipsHook.FindStringSubmatch(filepath.Base(j.Command[0]) + " " + strings.Join(j.Command[1:], " ")); m != nil {
		return exitcode.Usagef("remove Python's option -%s: it would skip the file on PYTHONPATH that sets the cap", m[1])
	}
	return nil
}

// findLostHook says what in a command, or in the script that it starts, would keep the hook
// from Python; empty if it sees nothing. It only matches text, so it can be wrong both ways.
func findLostHook(program string, command []string) string {
	if cause := explainLostHook(strings.Join(command, " ")); cause != "" {
		return "its command " + cause
	}
	script, lines := program, readFirstLines(program)
	switch argument := slices.IndexFunc(command[1:], isRegularFile); {
	case strings.HasPrefix(lines[0], "#!") && shellName.MatchString(lines[0]):
	case strings.HasPrefix(lines[0], "#!"):
		lines = lines[:1]
	case shellName.MatchString(filepath.Base(program)) && argument >= 0:
		script = command[1+argument]
		lines = readFirstLines(script)
	default:
		return ""
	}
	for i, line := range lines {
		isComment := strings.HasPrefix(strings.TrimSpace(line), "#") && !strings.HasPrefix(line, "#!")
		if cause := explainLostHook(line); cause != "" && !isComment {
			return fmt.Sprintf("line %d of %q %s", i+1, script, cause)
		}
	}
	return ""
}

func explainLostHook(line string) string {
	if m := lineSkipsHook.FindStringSubmatch(line); m != nil {
		return "gives Python the option -" + m[1] + ": remove it"
	}
	if setsPath.MatchString(line) && !readsPath.MatchString(line) {
		return "replaces PYTHONPATH: set that before fleetctl run, or in a script write PYTHONPATH=$PYTHONPATH:FOLDER"
	}
	return ""
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// readFirstLines returns the lines of a file's first 64 KiB; one empty line if it cannot be read.
func readFirstLines(path string) []string {
	var text []byte
	if file, err := os.Open(path); err == nil {
		defer file.Close()
		text, _ = io.ReadAll(io.LimitReader(file, 64<<10)) // starting the job reports the error
	}
	return strings.Split(string(text), "\n")
}
