package virtualgpu

import (
	"strings"
	"testing"
)

func TestOnlyAChainThatWasSeenIsStatedAsAFact(t *testing.T) {
	const doubt = "could not rule out this chain: "
	for what, want := range map[string]string{
		`{"read": "a:1", "use": "a:1", "reason": "uses the GPU"}`: "a:1 gets made-up values, and uses the GPU",
		`{"use": "a:1", "reason": "uses the GPU"}`:                doubt + "a:1 gets made-up values, and uses the GPU",
		`{"read": "a:1", "branch": "a:2", "use": "a:3", "reason": "uses the GPU", "is_loop": true}`: doubt +
			"a:1 reads made-up values, a:2 loops over them, and a:3 then uses the GPU",
		`{"read": "a:1", "use": "a:2", "reason": "uses the GPU", "code": {"a:1": "  n = x.item()", "a:2": "` +
			strings.Repeat("é", 70) + `"}}`: doubt + "a:1 (`n = x.item()`) reads made-up values, a:2 (`" +
			strings.Repeat("é", 60) + "...`) depends on them, and uses the GPU",
	} {
		chain, err := ParseChain(what)
		got := chain.Describe(func(line string) string { return line })
		if err != nil || got != want {
			t.Errorf("%s gives %q (%v), want %q", what, got, err, want)
		}
	}
}
