package cards

import (
	"strings"
	"testing"
)

func TestNamesSayHowToNameAPartOfACard(t *testing.T) {
	for _, example := range []string{"1g.10gb", "A10-24Q"} {
		if _, known := Lookup(example); !known || !strings.Contains(Names(), example) {
			t.Errorf("%s must be known (%t) and named in: %s", example, known, Names())
		}
	}
}
