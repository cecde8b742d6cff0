package outcome

import (
	"strings"
	"testing"
)

func TestGramFilterPassesEverySubstring(t *testing.T) {
	const start, end = "cudaerror:outofmemory│", "lastwordsé"
	text := start + strings.Repeat("step1loss0.5", minFilteredText) + end
	filter := newGramFilter(text)
	for _, part := range []string{text[:len(start)+9], text[len(text)-len(end)-9:]} {
		for from := range len(part) {
			for to := from; to <= len(part); to++ {
				if !filter.mayContain(part[from:to]) {
					t.Fatalf("%q is ruled out", part[from:to])
				}
			}
		}
	}
	if filter.mayContain("outofhostmemory") {
		t.Error("a phrase that is not in the text is not ruled out")
	}
}
