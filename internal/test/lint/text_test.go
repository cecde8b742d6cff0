package lint

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unwanted are texts that no file of the project holds, this package apart.
var unwanted = []struct {
	pattern *regexp.Regexp
	what    string
}{
	{regexp.MustCompile(`(^|[^\w./~-])/(work|home|Users|root|mnt)/\w`), "a path of somebody's machine"},
	{regexp.MustCompile(`(?i)\bGOPROXY *[:?]?= *['"]?https?://|\bGONOSUMDB\b|--?index-url|\b(artifactory|nexus)[.-]\w+\.\w`), "a package registry's address; the defaults are public"},
	{regexp.MustCompile(`(^|[^\w|])(TODO|FIXME|XXX|HACK)\b`), "a note to do something; do it, or open an issue"},
	{regexp.MustCompile(`(?m)^(<<<<<<<|>>>>>>>) `), "a merge conflict"},
}

func TestTexts(t *testing.T) {
	for file, text := range load(t).texts {
		if path.Dir(file) == "internal/test/lint" {
			continue
		}
		for _, u := range unwanted {
			if at := u.pattern.FindStringIndex(text); at != nil {
				line := 1 + strings.Count(text[:at[0]], "\n")
				t.Errorf("%s:%d: %s: %s", file, line, u.what, strings.TrimSpace(text[at[0]:at[1]]))
			}
		}
	}
}

var (
	mdLink     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	lineNumber = regexp.MustCompile(`\w\.(go|py):\d+`)
	makeCall   = regexp.MustCompile("`make ([a-z-]+)")
	makeTarget = regexp.MustCompile(`(?m)^([a-z-]+):[^=]`)
	// closedSet finds the declarations of outcomes, states, origins and kinds.
	closedSet  = regexp.MustCompile(`(?m)^\t(?:Outcome|Cell|Origin|Quota)\w+ +(Outcome|CellState|Origin|QuotaKind) += "(\w+)"`)
	quotedPath = regexp.MustCompile("`([\\w.-]+(?:/[\\w.<>*-]*)+)`")
)

// TestDocumentLinks: a link to a file of ours leads to a file, and nothing
// points to a line, which moves.
func TestDocumentLinks(t *testing.T) {
	transcript := regexp.MustCompile("(?s)```console\n.*?```") // tests run these, so their line numbers stay true
	docs := load(t).documents()
	for file, text := range docs {
		for _, m := range mdLink.FindAllStringSubmatch(text, -1) {
			target, _, _ := strings.Cut(m[1], "#")
			if target == "" || strings.Contains(target, "://") || strings.HasPrefix(target, "mailto:") {
				continue
			}
			if _, err := os.Stat(filepath.Join(root, path.Dir(file), target)); err != nil {
				t.Errorf("%s links to %s, which is not there", file, m[1])
			}
		}
		if at := lineNumber.FindString(transcript.ReplaceAllString(text, "")); at != "" {
			t.Errorf("%s points to line %s; name the symbol", file, at)
		}
	}
}

// TestDocumentsNameWhatExists: the make targets in any document, and the paths
// in CONTRIBUTING.
func TestDocumentsNameWhatExists(t *testing.T) {
	tree := load(t)
	var targets []string
	for _, m := range makeTarget.FindAllStringSubmatch(tree.texts["Makefile"], -1) {
		targets = append(targets, m[1])
	}
	for file, text := range tree.documents() {
		for _, m := range makeCall.FindAllStringSubmatch(text, -1) {
			if !slices.Contains(targets, m[1]) {
				t.Errorf("%s names `make %s`, which is no target of the Makefile", file, m[1])
			}
		}
	}
	contributing := tree.texts["CONTRIBUTING.md"]
	paths := quotedPath.FindAllStringSubmatch(contributing, -1)
	if len(paths) < 10 {
		t.Fatalf("CONTRIBUTING.md names only %d paths; its table is what this test is for", len(paths))
	}
	for _, m := range paths {
		if strings.ContainsAny(m[1], "<>*") {
			continue
		}
		if _, err := os.Stat(filepath.Join(root, strings.TrimSuffix(m[1], "..."))); err != nil {
			t.Errorf("CONTRIBUTING.md names %s, which is not there", m[1])
		}
	}
}

// TestMakeHelp: every target is in the help that make prints.
func TestMakeHelp(t *testing.T) {
	for line := range strings.SplitSeq(load(t).texts["Makefile"], "\n") {
		if m := makeTarget.FindStringSubmatch(line + " "); m != nil && !strings.Contains(line, "## ") {
			t.Errorf("target %s of the Makefile has no ## help", m[1])
		}
	}
}

// TestGlossary: each member of the closed sets that users see is explained.
func TestGlossary(t *testing.T) {
	tree := load(t)
	glossary := tree.texts["docs/reference/terms.md"]
	members := 0
	for file, text := range tree.product() {
		if path.Dir(file) != "proto" {
			continue
		}
		for _, m := range closedSet.FindAllStringSubmatch(text, -1) {
			members++
			if !strings.Contains(glossary, "`"+m[2]+"`") {
				t.Errorf("help terms does not explain %s %q", strings.ToLower(m[1]), m[2])
			}
		}
	}
	if members < 25 {
		t.Errorf("found only %d members of closed sets in proto", members)
	}
}
