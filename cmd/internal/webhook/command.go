package webhook

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// capVariable matches the names of the variables on which a cap depends.
const capVariable = `(PYTORCH_(?:CUDA_)?ALLOC_CONF|PYTHONPATH|OOMFLEET_CAP_BYTES)`

// noCaching makes PyTorch take memory straight from CUDA, past the allocator and its cap.
const noCaching = "PYTORCH_NO_CUDA_MEMORY_CACHING"

var (
	shellComment = lazyregexp.New(`(?m)^\s*#.*$`)
	// assignment has the variable's name, the plus of +=, and a value that ends where the shell's word does.
	assignment = lazyregexp.New(
		`\b` + capVariable + `(\+?)=((?:"[^"]*"|'[^']*'|\$\([^)]*\)|[^\s;&|])*)`)
	// pythonAssignment is the same in the text of python -c.
	pythonAssignment = lazyregexp.New(`environ\[\W+(PYTORCH_(?:CUDA_)?ALLOC_CONF)\W+\]\s*=[^=]`)
	removal          = lazyregexp.New(
		`(?:\bunset\b[\w \t"'-]*[\s"']|\s-u\s*|--unset[= ]|\bexport +-n +)` + capVariable + `\b`)
	// ifPathIsSet is like ${PYTHONPATH:+:$PYTHONPATH}, and has what that stands for.
	ifPathIsSet = lazyregexp.New(`\$\{PYTHONPATH:?\+((?:\$\{\w+\}|[^}])*)\}`)
	// oldPythonPath matches a value that has the present one among its folders, whole.
	oldPythonPath = lazyregexp.New(`(?:^|:)\\?\$(?:PYTHONPATH|\(PYTHONPATH\)|\{PYTHONPATH(?::?[-=?][^}]*)?\})(?:$|:)`)
	singleQuotes  = lazyregexp.New(`'[^']*'`)
	emptyEnv      = lazyregexp.New(
		`\b(env(?: +-u *\w+)* +(?:-i|-|--ignore-environment)|sudo(?: +-[iu])?|` +
			`(?:su|runuser) +(?:-l?|--login)|exec +-c)\s`)
	startsPython   = lazyregexp.New(`\bpython[\d.]* `)
	isolatedPython = lazyregexp.New(
		`(?:\bpython[\d.]*|\$\{?PY\w*\}?)"?(?: +(?:-[XW] *\S+|-[bBdOPqsuv]+))* +-[bBdOPqsuv]*([IES])`)
)

// keepsPythonPath reports whether a shell's value for PYTHONPATH still has the hook's folder.
func keepsPythonPath(value string) bool {
	value = singleQuotes().ReplaceAllStringFunc(value, func(text string) string {
		// Only Kubernetes's own $(PYTHONPATH) is expanded there.
		return strings.NewReplacer("$P", "P", "${", "{").Replace(text)
	})
	value = strings.NewReplacer(`"`, "", "'", "").Replace(value)
	return oldPythonPath().MatchString(ifPathIsSet().ReplaceAllString(value, "$1"))
}

func (c container) disablesCaching(command string) bool {
	isSet := func(v variable) bool { return v.Name == noCaching && (v.Value != "" || v.ValueFrom != nil) }
	return slices.ContainsFunc(c.Env, isSet) || strings.Contains(command, noCaching+"=")
}

// checkCommand fails if a container's command would undo its quota. It cannot see into the image, or into the files
// that the command runs.
func (c container) checkCommand(q Question) error {
	text := shellComment().ReplaceAllString(strings.Join(slices.Concat(c.Command, c.Args), " "), "")
	const moveToEnv = "the command changes %s, on which the cap depends: set it only in the container's env"
	if q.Format == jobspec.Kubernetes && c.disablesCaching(text) {
		return fmt.Errorf("no cap holds under %s: unset it", noCaching)
	}
	for _, found := range assignment().FindAllStringSubmatch(text, -1) {
		name := found[1]
		value := found[3]
		if found[2] == "+" {
			value = "${" + name + "}" + value
		}
		if name == "PYTHONPATH" && q.Hook && !keepsPythonPath(value) {
			return fmt.Errorf("the command replaces %[1]s, which loads the cap: write %[1]s=yours:$%[1]s", name)
		}
		// Repeating a setting drops a fraction that was added to it, but leaves a cap in bytes.
		isHarmless := slices.Contains(q.Env, name+"="+strings.Trim(value, `"'`)) && !q.capIsFraction()
		if name != "PYTHONPATH" && !isHarmless {
			return fmt.Errorf(moveToEnv, name)
		}
	}
	changes := append(removal().FindAllStringSubmatch(text, -1), pythonAssignment().FindAllStringSubmatch(text, -1)...)
	for _, found := range changes {
		if found[1] != "PYTHONPATH" || q.Hook {
			return fmt.Errorf(moveToEnv, found[1])
		}
	}
	if found := isolatedPython().FindStringSubmatch(text); found != nil && q.Hook {
		return fmt.Errorf("python -%s does not load the cap from PYTHONPATH: leave that option out", found[1])
	}
	return checkEnvIsKept(text)
}

// checkEnvIsKept fails if a command starts its program without the container's variables.
func checkEnvIsKept(text string) error {
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune("\n;&|", r) }) {
		found := emptyEnv().FindStringSubmatch(line)
		isSetup := found != nil && found[1] == "sudo" && !startsPython().MatchString(line)
		if found != nil && !isSetup {
			return fmt.Errorf("%s drops the variables that carry the cap: start Python without it", found[1])
		}
	}
	return nil
}
