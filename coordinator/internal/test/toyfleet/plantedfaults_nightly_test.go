//go:build nightly

package toyfleet

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// sourceChange replaces one text in a file, whose path begins at the module's root.
type sourceChange struct{ file, old, wrong string }

var ignoreGrowth = sourceChange{
	"coordinator/growth.go", "if len(found) == 0 || inventory.Judge(", "if true || inventory.Judge(",
}

// plantedFaults has one change to the source for each invariant, which breaks it.
var plantedFaults = []struct {
	invariant        int
	name             string
	file, old, wrong string
}{
	{
		1, "a quota ignores the other runs of its size", "coordinator/internal/advice/raises/runs.go",
		"need := in.NeedAt(in.Size)", "need := facts.Need{}",
	},
	{
		2, "a cancelled sweep loses its runs", "storage/registry/carried.go",
		"return c.CancelSweep != nil || c.Settle != nil", "return c.Settle != nil",
	},
	{
		3, "a piece that is too low is served as it is", "coordinator/internal/advice/lift/lift.go",
		"found.bytes > 0 {", "found.bytes < 0 {",
	},
	{
		4, "an excess spreads only along the lengths", "coordinator/internal/advice/raises/runs.go",
		"range q.HigherAround(q.Size) {", "range q.HigherAround(q.Size) {\nif higher.Batch != q.Batch {\ncontinue\n}",
	},
	{
		5, "a hole takes the sizes between runs", "coordinator/internal/advice/facts/holes.go",
		".Without(k.listFittingBeside(misfit.Size)...)", "",
	},
	{
		6, "a formula for all drivers is that of one", "coordinator/internal/advice/lift/merge.go",
		"c = formulaset.Raise(c, g.Serve().Target(c.Target))", "_ = g",
	},
	{
		7, "every size is trusted", "coordinator/internal/advice/models/checks.go",
		"if !vouched.Covers(d) {", "if false {",
	},
	{
		// Only the terms change. A fit with a verdict outside its model would get new revisions without end.
		8, "a fit follows the formula that was served", "coordinator/internal/formulas/fitting/fitting.go",
		"c.Origin = f.Key.Origin", "c.Origin = f.Key.Origin\n" +
			"if served := f.view.Coefficients[f.Key]; served != nil {\n" +
			"c.Terms = formulaset.Raise(c, formulaset.Set(served.Models).Target(c.Target)).Terms\n}",
	},
	{
		9, "a pin is too low below the newest formula", "coordinator/internal/advice/lift/needs.go",
		"change, _ := g.findDriverChange()",
		"if true {\nreturn formulaset.Lack(pinned, g.Serve())\n}\nchange, _ := g.findDriverChange()",
	},
	{
		10, "a snapshot leaves out the carried runs", "storage/registry/state.go",
		`json:"carried,omitempty"`, `json:"-"`,
	},
	{
		11, "a pin gets the terms of a newer fit", "coordinator/internal/formulas/revision/revision.go",
		"set.Revision == q.Revision ||", "set.Revision >= q.Revision && q.Revision > 0 ||",
	},
}

// TestEachInvariantCatchesAFault shows that the checks of the random histories can fail.
func TestEachInvariantCatchesAFault(t *testing.T) {
	for _, fault := range plantedFaults {
		t.Run(fmt.Sprint(fault.invariant, " ", fault.name), func(t *testing.T) {
			changes := []sourceChange{{fault.file, fault.old, fault.wrong}}
			// The histories' excesses are larger weights. The fleet also takes those for growth, which hides the fault.
			if fault.invariant == 4 {
				changes = append(changes, ignoreGrowth)
			}
			overlay := writeOverlay(t, changes...)
			output, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-failfast", "-overlay", overlay,
				"-timeout", "40m", "-run", "^TestRandomRunHistories$", "../histories",
				"-history.n=30", fmt.Sprint("-history.invariant=", fault.invariant)).CombinedOutput()
			if !strings.Contains(string(output), fmt.Sprintf("invariant %d: ", fault.invariant)) {
				t.Errorf("the histories do not notice it:\n%.2000s", output)
			}
		})
	}
}

// TestTheOracleNeedsEachRule takes one rule out at a time.
func TestTheOracleNeedsEachRule(t *testing.T) {
	for _, rule := range []struct{ name, file, old, wrong string }{
		{"a run that contradicts earlier ones outdates them", ignoreGrowth.file, ignoreGrowth.old, ignoreGrowth.wrong},
		{"an old size runs first", "coordinator/term.go", "t.c.putAnchorsFirst(actions.Issue)", "actions.Issue"},
		{
			"check runs go with what they tested", "storage/registry/retract.go",
			"if cmd.WithLaterRuns {\n\t\tm.takeBackLaterRunsLocked", "if false {\nm.takeBackLaterRunsLocked",
		},
		{
			"no driver means all", "coordinator/internal/advice/parts/match.go",
			`if q.Driver == "" && hasDriver(tables[0]) {`, "if m.NamesSeveralDrivers && hasDriver(tables[0]) {",
		},
	} {
		t.Run(rule.name, func(t *testing.T) {
			overlay := writeOverlay(t, sourceChange{rule.file, rule.old, rule.wrong})
			output, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-failfast", "-overlay", overlay,
				"-timeout", "40m", "-run", "^TestOracle$", "../oracle",
				"-history.n=200", "-history.shrink=false").CombinedOutput()
			if !strings.Contains(string(output), ": property ") {
				t.Errorf("the oracle does not notice it:\n%.2000s", output)
			}
			t.Logf("%s", output)
		})
	}
}

// Random histories seldom need this rule, because the runs that look for steps reach most sizes anyway.
func TestCheckRunsMustCoverEverySweep(t *testing.T) {
	overlay := writeOverlay(t, sourceChange{
		"coordinator/plan/check.go",
		"return own != g.fit.Largest ||", "g.fit.Largest = own\nreturn own != g.fit.Largest ||",
	})
	output, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", overlay,
		"-run", "^TestCheckRunsCoverAnEarlierAndWiderSweep$", "../oracle").CombinedOutput()
	if !strings.Contains(string(output), "these sizes are not trusted") {
		t.Errorf("the test does not notice that check runs cover only the newest sweep:\n%.2000s", output)
	}
}

// writeOverlay returns a file for go's flag -overlay, which makes one change in each of some source files.
func writeOverlay(t *testing.T, changes ...sourceChange) string {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	replaced := map[string]string{}
	for _, change := range changes {
		path, err := filepath.Abs(filepath.Join("../../../..", change.file))
		must(err)
		source, err := os.ReadFile(path)
		must(err)
		if count := strings.Count(string(source), change.old); count != 1 {
			t.Fatalf("%s has %q %d times, expected once", path, change.old, count)
		}
		replaced[path] = filepath.Join(t.TempDir(), "changed.go")
		changed := strings.Replace(string(source), change.old, change.wrong, 1)
		must(os.WriteFile(replaced[path], []byte(changed), 0o600))
	}
	text, err := json.Marshal(map[string]any{"Replace": replaced})
	must(err)
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	must(os.WriteFile(overlay, text, 0o600))
	return overlay
}
