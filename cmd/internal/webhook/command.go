package webhook

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

var (
	shellComment = lazyregexp.New(`(?m)^\s*#.*$`)
	// assignment has the variable's name, and a value that ends where the shell's word does.
	assignment = lazyregexp.New(
		`\b(PYTORCH_(?:CUDA_)?ALLOC_CONF|PYTHONPATH|OOMFLEET_CAP_BYTES)=((?:"[^"]*"|'[^']*'|\$\([^)]*\)|[^\s;&|])*)`)
	// pythonAssignment is the same in the text of python -c.
	pythonAssignment = lazyregexp.New(`environ\[\W+(PYTORCH_(?:CUDA_)?ALLOC_CONF)\W+\]\s*=[^=]`)
	removal          = lazyregexp.New(
		`(?:\bunset\b[\w \t-]*\s|\s-u\s*|--unset[= ])(PYTORCH_(?:CUDA_)?ALLOC_CONF|PYTHONPATH|OOMFLEET_CAP_BYTES)\b`)
	oldPythonPath  = lazyregexp.New(`\$[{(]?PYTHONPATH\b`)
	emptyEnv       = lazyregexp.New(`\b(env +(?:-i|-|--ignore-environment)|sudo|su +-l?)\s`)
	isolatedPython = lazyregexp.New(`\bpython[\d.]*(?: +(?:-[XW] *\S+|-[bBdOPqsuv]+))* +-[bBdOPqsuv]*([IES])`)
)

// checkCommand fails if a container's command would undo its quota. It cannot see into the image, or into the files
// that the command runs.
func (c container) checkCommand(q Question) error {
	text := shellComment().ReplaceAllString(strings.Join(slices.Concat(c.Command, c.Args), " "), "")
	const moveToEnv = "the command changes %s, on which the cap depends: set it only in the container's env"
	for _, found := range assignment().FindAllStringSubmatch(text, -1) {
		name := found[1]
		value := found[2]
		if name == "PYTHONPATH" && q.Hook && !oldPythonPath().MatchString(value) {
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
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune("\n;&|", r) }) {
		found := emptyEnv().FindStringSubmatch(line)
		isSetup := found != nil && found[1] == "sudo" && !strings.Contains(line, "python ")
		if found != nil && !isSetup {
			return fmt.Errorf("%s drops the variables that carry the cap: start Python without it", found[1])
		}
	}
	return nil
}
