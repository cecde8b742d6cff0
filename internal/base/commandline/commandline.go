// Package commandline finds the placeholders in the agents' commands, and says which values may take their place.
// It knows nothing of cells, and runs nothing. Start reading at Placeholder.
package commandline

import "strings"

// Split undoes proto.Command.String. The text may come from an agent or an import, so quote its words anew before a
// shell gets them.
func Split(text string) (words []string) {
	var word strings.Builder
	var isQuoted, isEscaped bool
	for _, r := range text {
		switch {
		case isEscaped:
			word.WriteRune(r)
			isEscaped = false
		case r == '\'':
			isQuoted = !isQuoted
		case r == '\\' && !isQuoted:
			isEscaped = true
		case r == ' ' && !isQuoted:
			words = append(words, word.String())
			word.Reset()
		default:
			word.WriteRune(r)
		}
	}
	return append(words, word.String())
}
