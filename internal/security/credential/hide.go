package credential

import (
	"maps"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// Hidden stands in the place of a credential's value.
const Hidden = "[secret]"

var (
	// assignment is the beginning of NAME=value or NAME: value, with or without quotes.
	assignment = lazyregexp.New(`([A-Za-z_][\w-]*)\\?["']?(?:=|: *)\\?["']?`)
	// assigned is the value after it, or a list of values.
	assigned = lazyregexp.New(`^(\[[^\]]*\]|[^\s"',;}\\]+)`)
)

// Hide returns a line or a message without the credentials that it assigns to a name.
func Hide(text string) string {
	var b strings.Builder
	done := 0
	for _, at := range assignment().FindAllStringSubmatchIndex(text, -1) {
		if at[0] < done {
			continue
		}
		value := assigned().FindString(text[at[1]:])
		if Is(text[at[2]:at[3]], value) {
			b.WriteString(text[done:at[1]] + Hidden)
			done = at[1] + len(value)
		}
	}
	return b.String() + text[done:]
}

// HideValues returns a copy of some variables or parameters without the values of their credentials.
func HideValues(values map[string]string) map[string]string {
	values = maps.Clone(values)
	for name, value := range values {
		if Is(name, value) {
			values[name] = Hidden
		}
	}
	return values
}
