package forking

import (
	"path/filepath"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// Python is a command line that starts Python directly, in its parts. It is zero for a workload function.
type Python struct {
	// Program is the interpreter, and Options are its own.
	Program string
	Options []string
	// Target is a script, or -m and a module, or -c and code.
	Target    []string
	Arguments []string
}

var (
	pythonProgram = lazyregexp.New(`^python[0-9.]*$`)
	// plainOption matches the options that leave alone how Python finds and runs a program.
	plainOption = lazyregexp.New(`^-([bBOPqsu]+|[WX].+)$`)
)

// ParsePython returns false for any other command, such as a shell script or torchrun.
func ParsePython(words []string) (python Python, isPlain bool) {
	if len(words) == 0 || !pythonProgram().MatchString(filepath.Base(words[0])) {
		return python, false
	}
	python.Program = words[0]
	for rest := words[1:]; len(rest) > 0; {
		word := rest[0]
		hasValue := len(rest) > 1
		switch {
		case plainOption().MatchString(word):
			python.Options, rest = append(python.Options, word), rest[1:]
		case hasValue && (word == "-W" || word == "-X"):
			python.Options, rest = append(python.Options, rest[:2]...), rest[2:]
		case hasValue && (word == "-m" || word == "-c"):
			python.Target, python.Arguments = rest[:2], rest[2:]
			return python, python.ownPackage() != "torch" // as in torch.distributed.run
		case strings.HasPrefix(word, "-"):
			return python, false
		default:
			python.Target, python.Arguments = rest[:1], rest[1:]
			return python, true
		}
	}
	return python, false
}

// ownPackage returns the package that -m runs, or "". It is the job's own code even if it is installed.
func (p Python) ownPackage() string {
	if len(p.Target) < 2 || p.Target[0] != "-m" {
		return ""
	}
	return topLevel(p.Target[1])
}

func topLevel(module string) string {
	top, _, _ := strings.Cut(module, ".")
	return top
}
