package matrix

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/plaintext"
)

// MaxSource is the largest matrix file in bytes. Sources travel in one log entry,
// and reading one takes a fraction of a second at most.
const MaxSource = 256 << 10

// load reads the one document of a source and returns its top node, or nil when
// the text is no YAML document; then the reason is among the problems.
func (r *reader) load(source []byte) *yaml.Node {
	if len(source) > MaxSource {
		r.report(0, 0, fmt.Sprintf("the file has more than %d bytes, which is the limit", MaxSource))
		return nil
	}
	text, err := plaintext.YAML(source)
	if err != nil {
		r.report(0, 0, err.Error())
		return nil
	}
	r.lines = strings.Split(text, "\n")
	if line := plaintext.FindUndecodedLine(text); r.isNew && line > 0 {
		r.report(line, 1, plaintext.ErrLetters.Error())
		return nil
	}
	if !r.readable() {
		return nil
	}
	loader, err := yaml.NewLoader(strings.NewReader(text))
	if err != nil {
		r.report(0, 0, fmt.Sprintf("open yaml: %v", err))
		return nil
	}
	var first yaml.Node
	switch err := loader.Load(&first); {
	case errors.Is(err, io.EOF) || (err == nil && len(first.Content) == 0):
		r.report(1, 1, "the file is empty; a matrix begins with apiVersion: "+APIVersion)
		return nil
	case err != nil:
		r.syntax(err)
		return nil
	}
	r.alone(loader)
	return first.Content[0]
}

// alone reports what stands behind the first document, but for empty ones: a line
// --- at the end begins nothing.
func (r *reader) alone(loader *yaml.Loader) {
	for {
		var next yaml.Node
		switch err := loader.Load(&next); {
		case errors.Is(err, io.EOF):
			return
		case err != nil:
			r.syntax(err)
			return
		case len(next.Content) > 0 && !(isNull(next.Content[0]) && next.Content[0].Value == ""):
			r.report(next.Line, next.Column, "a second document begins here; one file is one matrix")
			return
		}
	}
}

// readable finds the characters that YAML cannot carry. The YAML reader refuses them
// as well, but cannot say where they are.
func (r *reader) readable() bool {
	before := len(r.problems)
	for i, line := range r.lines {
		for column, c := range []rune(line) {
			if c < ' ' && c != '\t' && c != '\r' || c >= 0x7f && c < 0xa0 && c != 0x85 {
				r.report(i+1, column+1, fmt.Sprintf("control character %U is not text", c))
				break
			}
		}
	}
	return len(r.problems) == before
}

// twoColons finds a value that itself holds a colon and a space, as in
// `KEY: expandable_segments: True`.
var twoColons = regexp.MustCompile(`^[\s-]*[\w.]+:\s+[\w.]+:\s`)

// syntax reports an error of the YAML reader in the place that it names, with
// the cure where the mistake is a known one.
func (r *reader) syntax(err error) {
	at, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		r.report(1, 1, fmt.Sprintf("not YAML: %v", err))
		return
	}
	line, column := at.Mark.Line, at.Mark.Column
	if line == 0 {
		line, column = 1, 1
	}
	message := "not YAML: " + at.Message
	if at.ContextMsg != "" {
		message += " " + at.ContextMsg
		if at.ContextMark.Line > 0 && at.ContextMark.Line != line {
			message += fmt.Sprintf(" (from line %d)", at.ContextMark.Line)
		}
	}
	text := ""
	if line <= len(r.lines) {
		text = r.lines[line-1]
	}
	switch {
	case bareComparison().MatchString(text):
		message += `; write a comparison in quotes, as in ">256"`
	case twoColons.MatchString(text):
		message += "; a value with a colon and a space in it is read as a key: write it without the space, or in quotes"
	case strings.HasPrefix(strings.TrimLeft(text, " "), "\t"):
		message += "; YAML indents with spaces, not tabs"
	}
	r.report(line, column, message)
}
