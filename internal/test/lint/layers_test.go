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

// traceImports returns the packages of ours that one imports, directly or through others. Each comes with a shortest
// chain of imports that leads to it.
func traceImports(t *testing.T, start string) map[string]string {
	t.Helper()
	imports := map[string][]string{}
	for file, text := range load(t).product() {
		for _, imported := range ownImport.FindAllStringSubmatch(text, -1) {
			imports[path.Dir(file)] = append(imports[path.Dir(file)], imported[1])
		}
	}
	if len(imports[start]) == 0 {
		t.Fatalf("found no imports of %s", start)
	}

	chains := map[string]string{start: start}
	for queue := []string{start}; len(queue) > 0; queue = queue[1:] {
		for _, imported := range imports[queue[0]] {
			if chains[imported] == "" {
				chains[imported] = chains[queue[0]] + " → " + imported
				queue = append(queue, imported)
			}
		}
	}

	delete(chains, start)
	return chains
}

// TestClientImportsNoServer: a program that asks a fleet must not have to compile one.
func TestClientImportsNoServer(t *testing.T) {
	shared := []string{
		"coordinator/apitypes", "coordinator/internal/protocol", "coordinator/recovery", "coordinator/rollout/diff",
		"storage/registry", "storage/trace/listing",
	}

	for imported, chain := range traceImports(t, "coordinator/api") {
		if isWithin(imported, "coordinator", "storage", "internal/queue/natsq") && !slices.Contains(shared, imported) {
			t.Errorf("%s: put the type that the client needs into coordinator/apitypes", chain)
		}
	}
}

func TestIndirectImportsAreFound(t *testing.T) {
	const want = "storage/registry → internal/memory/variant → internal/memory/workloads/presets"
	if got := traceImports(t, registryFolder)["internal/memory/workloads/presets"]; got != want {
		t.Errorf("the chain is %q, want %q", got, want)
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
