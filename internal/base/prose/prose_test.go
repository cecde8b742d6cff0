package prose

import "testing"

func TestCutKeepsWholeCharacters(t *testing.T) {
	for limit, want := range map[int]string{2: "gr...", 3: "gr...", 4: "grö...", 7: "größe"} {
		if got := Cut("größe", limit); got != want {
			t.Errorf("within %d bytes: got %q, want %q", limit, got, want)
		}
	}
}

func TestWrapCountsCharacters(t *testing.T) {
	const want = "1 ± 2\n3 ×\nunbroken\n4"
	if got := Wrap(" 1 ± 2  3 ×\tunbroken 4\n", 5); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
