// Package reference gives fleetctl the pages of docs/reference, laid out for a terminal.
//
// Edit the pages in docs/reference, and then run `go generate ./cmd/internal/reference`. That fills in the tables
// that come from the code, and copies the pages to the folder pages, since Go embeds only files below a package.
// A test fails while a table or a copy is out of date.
//
// Start reading at Topics.
package reference

import (
	"embed"
	"strings"
)

//go:generate go test -run TestPagesAreCurrent . -update

//go:embed pages/*.md
var pages embed.FS

// Topic is one page of the reference.
type Topic struct {
	// Name is the page's file name without its ending, and the word after `fleetctl help`.
	Name     string
	Title    string
	markdown string
}

// Topics returns every page, in the order of their names.
func Topics() []Topic {
	files, _ := pages.ReadDir("pages") // embedded, so reading cannot fail
	var topics []Topic
	for _, file := range files {
		text, _ := pages.ReadFile("pages/" + file.Name())
		markdown := string(text)
		heading, _, _ := strings.Cut(markdown, "\n")
		topics = append(topics, Topic{
			Name:     strings.TrimSuffix(file.Name(), ".md"),
			Title:    strings.TrimPrefix(heading, "# "),
			markdown: markdown,
		})
	}
	return topics
}

// Text returns the page as plain text.
func (t Topic) Text() string {
	return layOut(t.markdown)
}
