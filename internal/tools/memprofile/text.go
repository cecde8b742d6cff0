package memprofile

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/proto"
)

// Place returns "train.py:13", or the label. It is safe to print to a terminal.
func (l Location) Place() string {
	if l.Label != "" {
		return l.Label
	}
	return fmt.Sprintf("%s:%d", printable(l.File), l.Line)
}

// Name returns Place and the function, if the line is in one.
func (l Location) Name() string {
	if l.Function == "" || l.Function == "<module>" {
		return l.Place()
	}
	return l.Place() + " in " + printable(l.Function)
}

// Phrase returns Place as part of a sentence: "at train.py:13", "in the backward pass".
func (l Location) Phrase() string {
	switch l.Label {
	case "":
		return "at " + l.Place()
	case LabelBackward:
		return "in the " + l.Label
	case LabelBefore:
		return "from " + l.Label
	}
	return "with " + l.Label
}

// PathParts returns the file's folders and name, between which a page may break the line.
func (l Location) PathParts() []string { return strings.Split(l.File, "/") }

// Base returns the location without the file's folders.
func (l Location) Base() Location {
	l.File = pathSuffix(l.File, 1)
	return l
}

func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}, text)
}

// String returns "1335 MiB at train.py:13 (activations)".
func (l Line) String() string {
	text := Size(l.Bytes) + " " + l.Phrase()
	if use := l.Use(); use != "" {
		text += " (" + use + ")"
	}
	return text
}

// Use names the known kinds that make up a tenth of the line's memory or more.
func (l Line) Use() string {
	var names []string
	for _, k := range l.Kinds {
		if k.Kind != Other && k.Bytes >= l.Bytes/10 {
			names = append(names, string(k.Kind))
		}
	}
	return strings.Join(names, ", ")
}

// Split returns "activations 1335 MiB, weights 475 MiB", or "" if no kind is known.
func (p Profile) Split() string {
	var parts []string
	known := false
	for _, k := range p.Kinds {
		if k.Bytes >= p.Bytes/1000 {
			parts, known = append(parts, string(k.Kind)+" "+Size(k.Bytes)), known || k.Kind != Other
		}
	}
	if !known {
		return ""
	}
	return strings.Join(parts, ", ")
}

// Size returns an amount in whole MiB, or in a smaller unit below that.
func Size(b proto.Bytes) string {
	switch size := max(b, -b); {
	case size >= proto.MiB || size == 0:
		return fmt.Sprintf("%.0f MiB", float64(b)/float64(proto.MiB))
	case size >= proto.KiB:
		return fmt.Sprintf("%.0f KiB", float64(b)/float64(proto.KiB))
	}
	return b.String()
}
