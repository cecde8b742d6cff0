package lint

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// layers has the project's folders, the lowest first. A package may import from its own folder and from the rows
// before its own. docs/design.md says what each is for.
var layers = [][]string{
	{"internal/base", "formula", "deploy", "docs/reference"},
	{"internal/security"},
	{"proto"},
	{"internal/memory", "internal/status"},
	{"matrix", "storage", "internal/queue", "internal/bundled"},
	{"internal/job"},
	{"internal/answers", "internal/tools"},
	{"coordinator", "agent"},
	{"cmd"},
}

// sideTools are the folders of measure, run, doctor, plan, fit and trace, each with the others that may import it.
var sideTools = map[string][]string{
	"cmd/internal/tools": {"cmd/fleetctl"},
	"coordinator/tools":  {"cmd", "coordinator/web"},
	"internal/tools":     {"cmd", "coordinator/web", "coordinator/tools"},
}

var ownImport = regexp.MustCompile(`(?m)^(?:import |\t)(?:\w+ )?"github\.com/oomfleet/oomfleet/([^"]+)"`)

func isWithin(name string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(name+"/", folder+"/") })
}

// findLayer returns a package's row and folder in the table, or -1.
func findLayer(name string) (row int, folder string) {
	for row, folders := range layers {
		for _, folder := range folders {
			if isWithin(name, folder) {
				return row, folder
			}
		}
	}
	return -1, ""
}

// judgeImport says what is wrong with an import, or returns "".
func judgeImport(importer, imported string) string {
	for tools, users := range sideTools {
		if isWithin(imported, tools) && !isWithin(importer, append(users, tools)...) {
			return "the fleet imports no side tool"
		}
	}
	row, folder := findLayer(importer)
	if importedRow, _ := findLayer(imported); importedRow >= row && !isWithin(imported, folder) {
		return folder + " imports only from the layers below it"
	}
	return ""
}

func TestImportsPointDownwards(t *testing.T) {
	for file, text := range load(t).product() {
		importer := path.Dir(file)
		if testSupport.MatchString(file) { // it is outside the layers
			continue
		}
		if row, _ := findLayer(importer); row < 0 {
			t.Errorf("%s is in no layer: move it, or add its folder to the table", file)
			continue
		}
		for _, imported := range ownImport.FindAllStringSubmatch(text, -1) {
			if fault := judgeImport(importer, imported[1]); fault != "" {
				t.Errorf("%s imports %s, but %s", file, imported[1], fault)
			}
		}
	}
}

func TestWrongImportsAreFound(t *testing.T) {
	for _, c := range []struct {
		importer, imported string
		isAllowed          bool
	}{
		{"storage/registry", "internal/memory/jumpmap", true},
		{"storage/raftnode", "storage/registry", true},
		{"coordinator/web", "coordinator/tools/foldplan", true},
		{"proto", "internal/memory/sizing", false},
		{"agent/child", "coordinator/api", false},
		{"formula", "internal/base/lists", false},
		{"coordinator/internal/advice/raises", "internal/tools/table", false},
		{"cmd/internal/cli/quota", "cmd/internal/tools/measure", false},
	} {
		if fault := judgeImport(c.importer, c.imported); (fault == "") != c.isAllowed {
			t.Errorf("%s imports %s: got %q", c.importer, c.imported, fault)
		}
	}
}
