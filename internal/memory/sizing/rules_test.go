package sizing

import (
	"os"
	"regexp"
	"testing"
)

// TestEveryRuleIsDefined: the help is generated from Rules, so a rule that is missing there would be invisible.
func TestEveryRuleIsDefined(t *testing.T) {
	source, err := os.ReadFile("rules.go")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`Rule = "(.+)"`).FindAllSubmatch(source, -1)
	if len(names) != len(Rules()) {
		t.Fatalf("%d rules have a name, and %d a definition", len(names), len(Rules()))
	}
	for _, name := range names {
		if d := Rule(name[1]).define(); d.Reason == "" || d.Detail == "" {
			t.Errorf("%s is not explained", d.Rule)
		}
	}
}
