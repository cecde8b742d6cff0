package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// TestNamedPagesExist: no message, comment or example sends people to a page
// that is gone.
func TestNamedPagesExist(t *testing.T) {
	tree := load(t)
	named := regexp.MustCompile(`(?:^|[^\w/])(docs/[\w/-]+\.md)`)
	for file, text := range tree.texts {
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			if tree.texts[m[1]] == "" {
				t.Errorf("%s names %s, which is not there", file, m[1])
			}
		}
	}
}

// TestLinkedHeadingsExist: a link into a page leads to one of its headings.
func TestLinkedHeadingsExist(t *testing.T) {
	docs := load(t).documents()
	for file, text := range docs {
		for _, m := range mdLink.FindAllStringSubmatch(text, -1) {
			target, anchor, ok := strings.Cut(m[1], "#")
			if !ok || strings.Contains(target, "://") {
				continue
			}
			page := text
			if target != "" {
				page = docs[path.Join(path.Dir(file), target)]
			}
			if !regexp.MustCompile(`(?mi)^#+ \W*` + strings.ReplaceAll(regexp.QuoteMeta(anchor), "-", `\W+`) + `\W*$`).MatchString(page) {
				t.Errorf("%s links to %s, which has no such heading", file, m[1])
			}
		}
	}
}

// TestStandstillsAreQuoted: what the operator's table says that the status says
// stands in the product's source.
func TestStandstillsAreQuoted(t *testing.T) {
	tree := load(t)
	var product strings.Builder
	for _, text := range tree.product() {
		product.WriteString(text)
	}
	secondColumn := regexp.MustCompile("(?m)^\\|[^|\n]+\\| `([^|]+)` \\|")
	rows := secondColumn.FindAllStringSubmatch(tree.texts["docs/operate.md"], -1)
	if len(rows) < 5 {
		t.Fatalf("only %d rows", len(rows))
	}
	for _, row := range rows {
		for quote := range strings.SplitSeq(row[1], "`, `") {
			if !strings.Contains(product.String(), quote) {
				t.Errorf("docs/operate.md quotes %q, which nothing says", quote)
			}
		}
	}
}
