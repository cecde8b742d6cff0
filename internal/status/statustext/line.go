// Package statustext words what is wrong with a fleet as one short line for each cause, with the next step.
// It groups agents by why they take no work, and shortens chains of errors. It only reads texts, and
// whoever shows a short one keeps the whole for --verbose and JSON.
//
// Start reading at Explain, then GroupAgents.
package statustext

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

const (
	// LineLimit is the most characters that a line of a status has: two rows of a usual terminal.
	LineLimit = 200
	// NoteLimit leaves room in a line for a label like "note: ".
	NoteLimit = LineLimit - 10
	// leastDetail is the room below which an error is left out, since too little of it would remain.
	leastDetail = 16
	// shortEnd is the length of about six words.
	shortEnd = 32
	// separator is what Go puts between the links of an error chain.
	separator = ": "
)

// machineText matches what only a program reads: a digest, or the URL that net/http quotes.
var machineText = lazyregexp.New(`[0-9a-f]{32}|"https?://`)

var endOfClause = lazyregexp.New(`; | \(|\.( |$)`)

// Explain returns a message followed by as much of an error as fits into limit characters.
func Explain(message, chain string, limit int) string {
	room := limit - Length(message) - len(separator)
	if chain == "" || room < leastDetail {
		return message
	}
	return message + separator + Shorten(chain, room)
}

// Summarize returns a message followed by as much of a text's first clause as fits into limit characters.
func Summarize(message, text string, limit int) string {
	room := limit - Length(message) - len(separator)
	if text == "" || room < leastDetail {
		return message
	}
	return message + separator + cut(endOfClause().Split(OneLine(text), 2)[0], room)
}

// Shorten returns an error chain in at most limit characters. It drops the links up to the last one
// with a digest or URL, and then those that are farthest from the root cause.
func Shorten(chain string, limit int) string {
	links := strings.Split(OneLine(chain), separator)
	for len(links) > 1 && slices.ContainsFunc(links[:len(links)-1], machineText().MatchString) {
		links = links[1:]
	}
	dropped := ""
	for len(links) > 1 && Length(strings.Join(links, separator)) > limit {
		dropped = links[0]
		links = links[1:]
	}
	kept := cut(strings.Join(links, separator), limit)
	if dropped == "" || Length(kept) > shortEnd || limit-Length(kept) < shortEnd {
		return kept
	}
	// So short an end may only be advice, which says little without the link before it.
	return cut(dropped, limit-Length(kept)-len(separator)) + separator + kept
}

// cut ends a text that is too long with three dots, after a whole word if it can.
func cut(text string, limit int) string {
	const dots = "..."
	if Length(text) <= limit {
		return text
	}
	return firstLine(text, max(1, limit-len(dots))) + dots
}

// Fold breaks the lines that are longer than LineLimit, as they are with very long names. It loses nothing.
func Fold(text string) string {
	const indent = "  "
	var folded []string
	for line := range strings.SplitSeq(strings.ToValidUTF8(text, ""), "\n") {
		for Length(line) > LineLimit {
			first := firstLine(line, LineLimit)
			folded = append(folded, first)
			line = indent + strings.TrimLeft(line[len(first):], " ")
		}
		folded = append(folded, line)
	}
	return strings.Join(folded, "\n")
}

// firstLine returns the start of a text that is longer than limit, up to a space in its second half if it has one.
func firstLine(text string, limit int) string {
	runes := []rune(text)
	for end := limit; end > limit/2; end-- {
		if runes[end] == ' ' {
			return string(runes[:end])
		}
	}
	return string(runes[:limit])
}

// FirstSentence returns a text up to its first full stop.
func FirstSentence(text string) string {
	first, _, hasMore := strings.Cut(text, ". ")
	if hasMore {
		return first + "."
	}
	return text
}

// OneLine makes foreign text safe to print as one line of a terminal.
func OneLine(text string) string {
	isGap := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, ""), isGap), " ")
}

// Length counts the characters of a text.
func Length(text string) int { return utf8.RuneCountInString(text) }
