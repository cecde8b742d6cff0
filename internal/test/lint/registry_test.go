package lint

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const registryFolder = "storage/registry"

// formatNumber matches the ways in which code can depend on the number of a stored format. It leaves out passing a
// member's version on, and asking whether there is one.
var formatNumber = regexp.MustCompile(
	`(CommandVersion|snapshotVersion|\.Needs)(\(\))? ?([<>]|[=!]= [1-9]|[-+] ?\d)|` +
		`[<>]=? [\w.\[\]]*CommandVersion\b|\b(allApply|gate|formatOf)\((\d|Feature)`)

// mayKnowFormats are the registry's files that have the table of features, or refuse a format that is too new.
var mayKnowFormats = []string{"feature.go", "features.go", "codec.go", "machine.go", "snapshot.go"}

func TestOnlyTheTableOfFeaturesKnowsTheirFormats(t *testing.T) {
	for file, text := range load(t).product() {
		isAllowed := path.Dir(file) == registryFolder && slices.Contains(mayKnowFormats, path.Base(file))
		if isAllowed || !strings.Contains(text, "registry") {
			continue
		}
		if found := formatNumber.FindString(text); found != "" {
			t.Errorf("%s depends on the number of a stored format (%s): ask View.CanStore for a feature", file, found)
		}
	}
}

func TestEveryNamedFeatureIsInTheTable(t *testing.T) {
	texts := load(t).texts
	names := regexp.MustCompile(`(\w+) +Feature = `).FindAllStringSubmatch(texts[registryFolder+"/feature.go"], -1)
	if len(names) == 0 {
		t.Fatal("found no names of features")
	}
	for _, name := range names {
		if !strings.Contains(texts[registryFolder+"/features.go"], "name: "+name[1]+",") {
			t.Errorf("%s has no entry in %s/features.go", name[1], registryFolder)
		}
	}
}

// TestRegistryImportsNoAlgorithm: the stored form, and what Apply makes of it, must not change with an algorithm.
func TestRegistryImportsNoAlgorithm(t *testing.T) {
	allowed := []string{
		"proto", "internal/base", "internal/security/credential", "internal/memory/jumpmap",
		// These only label the cells of a report, which is not stored.
		"internal/memory/variant", "internal/memory/workloads/presets",
	}

	for imported, chain := range traceImports(t, registryFolder) {
		if !isWithin(imported, allowed...) {
			t.Errorf("%s: put what the registry needs into a leaf package", chain)
		}
	}
}
