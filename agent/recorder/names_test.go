package recorder_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/agent/runner"
)

// printClashes prints the top-level names to which the script on stdin gives two meanings.
const printClashes = `import ast, sys
meanings = {}
for statement in ast.parse(sys.stdin.read()).body:
    if isinstance(statement, (ast.FunctionDef, ast.ClassDef)):
        found = [(statement.name, statement.lineno)]
    elif isinstance(statement, ast.Import):
        found = [(each.asname or each.name.split(".")[0], each.name.split(".")[0]) for each in statement.names]
    elif isinstance(statement, ast.ImportFrom):
        found = [(each.asname or each.name, (statement.module, each.name)) for each in statement.names]
    elif isinstance(statement, (ast.Assign, ast.AnnAssign)):
        stored = [n for n in ast.walk(statement) if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Store)]
        found = [(n.id, statement.lineno) for n in stored if n.col_offset < (statement.value or statement).col_offset]
    else:
        found = []
    for name, meaning in found:
        meanings.setdefault(name, set()).add(meaning)
meanings.pop("TYPE_CHECKING", None)  # it is false wherever it comes from
print(*sorted(name for name in meanings if len(meanings[name]) > 1), end="")
`

// The modules of a joined script share one namespace, in which the later of two definitions would silently win.
func TestNoTopLevelNamesClash(t *testing.T) {
	scripts := recorder.Files()
	scripts["runner.py"] = runner.Script()
	scripts["a script with clashes"] = runner.Script() + "def emit(): pass\nVIRTUAL = 1\nfrom time import time\n"
	want := map[string]string{"a script with clashes": "VIRTUAL emit time"}

	for name, text := range scripts {
		python := exec.CommandContext(t.Context(), "python3", "-c", printClashes)
		python.Stdin = strings.NewReader(text)
		if got, err := python.CombinedOutput(); err != nil || string(got) != want[name] {
			t.Errorf("%s defines %q twice, want %q: %v", name, got, want[name], err)
		}
	}
}
