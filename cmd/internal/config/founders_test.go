package config

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/validate"
)

// A plus marks an entry with join: true.
func TestListsOfCoordinators(t *testing.T) {
	for list, isValid := range map[string]bool{
		"a": true, "a b+": true, "a b c": true, "a b+ c+": true, "a b c+": true,
		"a b c d": true, "a b c d+": true, "a b d+ e+": true, "a b c d e f": true,
		"": false, "a b": false, "a+": false, "a+ b+ c+": false,
	} {
		var f Fleet
		for entry := range strings.FieldsSeq(list) {
			id, joins := strings.CutSuffix(entry, "+")
			f.Coordinators = append(f.Coordinators, Coordinator{ID: id, Join: joins})
		}
		var errs validate.Problems
		f.checkFounders(&errs)
		if (len(errs) == 0) != isValid {
			t.Errorf("%q: %v", list, errs)
		}
	}
}
