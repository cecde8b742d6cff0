// Package prose shortens and wraps the text of messages.
package prose

import (
	"strings"
	"unicode/utf8"
)

// Cut returns a text that has at most limit bytes as it is. Of a longer one, it returns the whole characters within
// that limit, and three dots.
func Cut(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "..."
}

// Wrap breaks a text at spaces into lines of at most width characters. A longer word gets a line of its own.
func Wrap(text string, width int) string {
	var out strings.Builder
	column := 0
	for i, word := range strings.Fields(text) {
		length := utf8.RuneCountInString(word)
		switch {
		case i == 0:
		case column+1+length > width:
			out.WriteByte('\n')
			column = 0
		default:
			out.WriteByte(' ')
			column++
		}
		out.WriteString(word)
		column += length
	}
	return out.String()
}
