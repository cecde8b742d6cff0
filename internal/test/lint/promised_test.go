package lint

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestPackageNamesStay: people install and import the project by these names.
func TestPackageNamesStay(t *testing.T) {
	texts := load(t).texts
	for file, lines := range map[string][]string{
		"go.mod":                       {"module github.com/oomfleet/oomfleet"},
		"deploy/python/pyproject.toml": {`name = "oomfleet-client"`, `py-modules = ["oomfleet"]`, `oomfleet = "oomfleet:main"`},
		"deploy/package/wheel.py":      {"Name: oomfleet"},
		"deploy/package/nfpm.yaml":     {"name: oomfleet"},
	} {
		for _, line := range lines {
			if !slices.Contains(strings.Split(texts[file], "\n"), line) {
				t.Errorf("%s lacks the line %q: released package names never change", file, line)
			}
		}
	}
}

const valuesFile = "internal/test/lint/testdata/values.txt"

// TestEnumeratedValuesStay compares the values that the source gives to our JSON with their list.
func TestEnumeratedValuesStay(t *testing.T) {
	found, listed := findEnumeratedValues(parseProduct(t)), map[string]bool{}
	for line := range strings.Lines(load(t).texts[valuesFile]) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if listed[line] = true; found[line] == "" {
			t.Errorf("the value %q is gone from the source: restore it if the last release's manual shows it, "+
				"or if any release has stored it. Otherwise delete its line in %s", line, valuesFile)
		}
	}
	var missing []string
	for _, line := range slices.Sorted(maps.Keys(found)) {
		if !listed[line] {
			missing = append(missing, line)
			t.Logf("%q is in %s", line, found[line])
		}
	}
	if len(missing) > 0 {
		t.Errorf("add these lines to %s, in sorted order:\n%s\nIf a type is in no JSON or a field is free text, add it to notEnumerated in promised_test.go instead",
			valuesFile, strings.Join(missing, "\n"))
	}
}

// notEnumerated are types that appear in no JSON that users read, and JSON fields that hold names or sentences.
var notEnumerated = strings.Fields(`outcome.Where runtable.Reason sim.Fault recovery.Work devfleet.AgentKind
	recorder.State registry.Feature virtualgpu.Kind virtualgpu.Values upper_limits
	advice args asked batch bucket card_name cell checksum command content_hash description driver env file fits_why
	function gpu id jobs loopback_host name parameter patchType path region signal stem subject title torch value
	workload`)

// valueLists are variables and constants whose values reach JSON in a way that follow cannot see.
var valueLists = map[string]symbol{
	"terms[].name": {pkg: "fit", name: "termNames"},
	"terms[].unit": {pkg: "fit", name: "termUnits"},
	"severity":     {pkg: "health", name: "Warning"},
}

// proseFields have sentences beside their enumerated values, which are single words there.
var proseFields = regexp.MustCompile(`^(reason|why|message|detail|notes?|warnings?|error|problem|trouble|advice|source|label|stale|refused|summary|fault|change|line|lines|trigger|what)$`)

// findEnumeratedValues returns each value as "OWNER VALUE", with a folder that has it. The
// owner is a named type, or a JSON field or query parameter of type string.
func findEnumeratedValues(s *source) map[string]string {
	found := map[string]string{}
	add := func(owner, dir, value string) {
		if !slices.Contains(notEnumerated, owner) {
			found[fmt.Sprintf("%s %s", owner, value)] = dir
		}
	}
	for _, c := range s.constants {
		add(c.owner, c.dir, c.value)
	}
	collect := func(owner string, expressions []expression) {
		for _, e := range expressions {
			s.follow(e, map[symbol]bool{}, func(value string) {
				if !strings.Contains(value, " ") || !proseFields.MatchString(owner) {
					add(owner, e.dir, value)
				}
			})
		}
	}
	for goName, jsonName := range s.jsonNames {
		collect(jsonName, slices.DeleteFunc(s.fields[goName], func(e expression) bool { return path.Base(e.dir) == "web" })) // it makes HTML
	}
	for owner, name := range valueLists {
		collect(owner, s.values[name])
	}
	// Terms and measures are the only things with enumerated names.
	collect("terms[].name", slices.DeleteFunc(s.fields["Name"], func(e expression) bool {
		return !slices.Contains([]string{"fit", "envelope", "formulaset", "diff"}, path.Base(e.dir))
	}))
	return found
}
