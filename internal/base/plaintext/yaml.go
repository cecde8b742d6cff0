package plaintext

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// spaces are characters that look like a space, or like nothing, and are neither to
// a parser: web pages, chats and word processors leave them in what is copied.
var spaces = strings.NewReplacer("\u00a0", " ", "\u2007", " ", "\u202f", " ", "\u3000", " ",
	"\u2003", " ", "\u2002", " ", "\u200b", "", "\ufeff", "")

// Pasted is a text without what copying adds: unusual spaces, and the fence around
// a block of code, in whose place a line stays empty.
func Pasted(text string) string {
	text = spaces.Replace(text)
	lines := strings.Split(text, "\n")
	first, last := 0, len(lines)-1
	for first < last && strings.TrimSpace(lines[first]) == "" {
		first++
	}
	for last > first && strings.TrimSpace(lines[last]) == "" {
		last--
	}
	const fence = "```"
	if first == last || !strings.HasPrefix(lines[first], fence) || strings.TrimSpace(lines[last]) != fence {
		return text
	}
	lines[first], lines[last] = "", ""
	return strings.Join(lines, "\n")
}

// directive is the first line of a YAML file that names its version; 1.1 and 1.2 read
// the same here.
var directive = regexp.MustCompile(`^\s*%YAML 1\.[0-9]+[ \t]*(?:#.*)?\n`)

// YAML is a YAML file as its parser takes it: Decode, then Pasted, and without the
// line that names YAML's version. Every line keeps its number.
func YAML(data []byte) (string, error) {
	text, err := Decode(data)
	if err != nil {
		return "", err
	}
	text = Pasted(text)
	if head := directive.FindString(text); head != "" {
		text = strings.Repeat("\n", strings.Count(head, "\n")) + text[len(head):]
	}
	return text, nil
}

// FindUndecodedLine returns a line of a YAML text that fails CheckLetters outside its comment, or 0.
func FindUndecodedLine(text string) int {
	if CheckLetters(text) == nil {
		return 0
	}
	// Such a character may be a no-break space, and then the text does not parse.
	for i, line := range strings.Split(text, "\n") {
		if beforeComment, _, _ := strings.Cut(line, "#"); CheckLetters(beforeComment) != nil {
			return i + 1
		}
	}
	// A # may also be part of a value, which only the parser can tell.
	var document yaml.Node
	if yaml.Unmarshal([]byte(text), &document) != nil {
		return 0 // the caller's own parser will say why
	}
	return findUndecodedValue(&document)
}

func findUndecodedValue(node *yaml.Node) (line int) {
	if CheckLetters(node.Value) != nil {
		return node.Line
	}
	for _, child := range node.Content {
		if line := findUndecodedValue(child); line > 0 {
			return line
		}
	}
	return 0
}
