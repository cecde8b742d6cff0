//go:build long

package mutants

import (
	"path"
	"regexp"
)

// targets matches the files in which faults are planted.
var targets = regexp.MustCompile(`^(formula/|internal/advice/|internal/job/sandbox/|allocator/tierules\.go$)`)

// suite is the tests of a package that `make test` runs, or those of them that Run matches.
type suite struct{ Package, Run string }

// listSuites returns the tests that must catch a package's faults, in the order in which they run. Slow tests
// further up, such as those of coordinator/quota and cmd/fleetctl, are left out, so `make test` catches more.
func listSuites(pkg string) []suite {
	own, answers := suite{Package: pkg}, suite{Package: "internal/advice/evidence"}
	switch path.Base(pkg) {
	case "allocator": // its other tests take minutes
		return []suite{{pkg, "Torch|TieRules|Releases"}}
	case "largest":
		return []suite{answers}
	case "answer", "esmfold", "model", "remedy", "sizing":
		return []suite{own, answers}
	}
	return []suite{own}
}
