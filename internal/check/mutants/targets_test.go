//go:build long

package mutants

import (
	"regexp"
	"slices"
)

// targets matches the files in which faults are planted.
var targets = regexp.MustCompile(`^(formula/|internal/advice/|internal/job/sandbox/|allocator/tierules\.go$)`)

// suite is the tests of a package that `make test` runs, or those of them that Run matches.
type suite struct{ Package, Run string }

var quotaTests = suite{Package: "coordinator/quota"}

// furtherSuites are the tests of other packages that run if a package's own tests miss a fault.
var furtherSuites = map[string][]suite{
	"internal/advice/evidence": {quotaTests},
}

func listSuites(pkg string) []suite {
	if pkg == "allocator" { // its other tests take minutes
		return []suite{{pkg, "Torch|TieRules|Releases"}}
	}
	return slices.Concat([]suite{{Package: pkg}}, furtherSuites[pkg])
}
