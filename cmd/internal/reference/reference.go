// Package reference gives fleetctl the pages of docs/reference, laid out for a terminal.
//
// Some tables in those pages come from the code. `go generate ./cmd/internal/reference` fills them in, and a test
// fails while one is out of date.
//
// Start reading at Topics.
package reference

import (
	"strings"

	manual "github.com/oomfleet/oomfleet/docs/reference"
)

//go:generate go test -run TestPagesAreCurrent . -update

// Topic is one page of the reference.
type Topic struct {
	// Name is the page's file name without its ending, and the word after `fleetctl help`.
	Name     string
	Title    string
	markdown string
}

// Topics returns every page, in the order of their names.
func Topics() []Topic {
	files, _ := manual.Pages.ReadDir(".") // embedded, so reading cannot fail
	var topics []Topic
	for _, file := range files {
		text, _ := manual.Pages.ReadFile(file.Name())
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
