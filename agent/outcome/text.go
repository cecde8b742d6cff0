package outcome

import (
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// maxText is how much of a text is read, half from each end: an engineer may
// feed a whole log, and the error is where the run began to fail or ended.
const maxText = 1 << 20

// Folded is a text made comparable.
type Folded struct {
	// Compact is the text in lower case without white space, control bytes and
	// line prefixes, so that a line wrap inside a word or a number is no wrap.
	Compact string
	// Lines are the lines without their prefixes, in their own case.
	lines []string
	// grams speeds up searches in compact; it may be nil.
	grams *gramFilter
}

var (
	// ANSIEscape matches the codes with which a terminal is told to colour text or move its cursor.
	ANSIEscape = lazyregexp.New(`\x1b\[[0-9;?]*[ -/]*[@-~]`)
	// escapes are the line breaks of a text that lies inside a JSON string.
	escapes = strings.NewReplacer(`\r\n`, "\n", `\n`, "\n", `\r`, "\n", `\t`, "\t", `\"`, `"`)
)

// The prefixes are what loggers and people put before a line, by the character
// that they begin with: one expression for all of them is ten times slower.
var (
	namePrefix  = `[A-Za-z0-9_.-]{1,40} +[|│] `
	markPrefix  = prefixes(`#+`, `//+`, `>+`, `\*+`, `[|│%;]`) // comments, quotes
	boxPrefix   = prefixes(`\[[^\[\]]{0,80}\]:?`)
	roundPrefix = prefixes(`\([^()]{0,60}(?:pid|rank|ip)=[^()]{0,60}\)`) // (worker pid=1)
	dashPrefix  = prefixes(namePrefix, `-+[ \t]`)
	digitPrefix = prefixes( // times, ranks, names
		`[0-9]{4}[-/][0-9]{2}[-/][0-9]{2}[T ][0-9]{2}:[0-9]{2}:[0-9]{2}(?:[.,][0-9]+)?(?:Z|[+-][0-9]{2}:?[0-9]{2})?`,
		`[0-9]{2}[-/][0-9]{2}(?:[-/][0-9]{2})? [0-9]{2}:[0-9]{2}:[0-9]{2}(?:[.,][0-9]+)?`,
		`[0-9]+(?:\.[0-9]{2,3}){3} [A-Z] `, // llama.cpp's clock and level
		`[0-9]{1,5}:[ \t]`, namePrefix, `[A-Za-z0-9_.]{1,40} - `)
	wordPrefix = prefixes( // the system's journal, glog, levels, ranks, names
		`[A-Z][a-z]{2} {1,2}[0-9]{1,2} [0-9]{2}:[0-9]{2}:[0-9]{2} [^ ]{1,60} [^ ]{1,60}:`,
		`[EWIF][0-9]{4} [0-9:.]+ +[0-9]+ [^ \]]{1,80}\]`,
		`(?:TRACE|DEBUG|INFO|WARNING|WARN|ERROR|CRITICAL|FATAL)\b:?`,
		`[Rr]ank ?[0-9]{1,5}:[ \t]`, namePrefix, `[A-Za-z0-9_.]{1,40} - `)
	// wordStart is what wordPrefix needs near the beginning of a line.
	wordStart = lazyregexp.New(`^(?:[A-Z]{4,8}\b|[A-Z][a-z]{2} {1,2}[0-9]|[EWIF][0-9]{4} |[Rr]ank)`)
)

func prefixes(alternatives ...string) lazyregexp.Regexp {
	return lazyregexp.New(`^(?:` + strings.Join(alternatives, `|`) + `)`)
}

// prefix is where the line's first prefix ends, 0 for none.
func prefix(line string) int {
	var re lazyregexp.Regexp
	switch c := line[0]; {
	case c == '[':
		re = boxPrefix
	case c == '(':
		re = roundPrefix
	case c == '-':
		re = dashPrefix
	case c >= '0' && c <= '9':
		re = digitPrefix
	case c >= 'A' && c <= 'Z' || c >= 'a' && c <= 'z' || c == '_' || c == '.':
		head := line[:min(len(line), 64)]
		if !strings.Contains(head, " - ") && !strings.ContainsAny(head, "|│") && !wordStart().MatchString(head) {
			return 0
		}
		re = wordPrefix
	case strings.IndexByte("#/>*|%;", c) >= 0 || c >= 0x80:
		re = markPrefix
	default:
		return 0
	}
	if end := re().FindStringIndex(line); end != nil {
		return end[1]
	}
	return 0
}

// maxPrefixes bounds how many prefixes one line can have.
const maxPrefixes = 8

func bothEnds(text string) string {
	if len(text) > maxText {
		return text[:maxText/2] + "\n" + text[len(text)-maxText/2:]
	}
	return text
}

// Fold makes a text comparable. Of a very long one it takes the two ends.
func Fold(text string) Folded {
	var f Folding
	f.Add(bothEnds(text), false)
	return f.Folded()
}

// Folding is a text on its way to being comparable.
type Folding struct {
	Compact []byte
	Lines   []string
}

// Folded returns what has been added so far.
func (f *Folding) Folded() Folded {
	compact := string(f.Compact)
	return Folded{compact, f.Lines, newGramFilter(compact)}
}

// Add folds more text. A continued text begins in the middle of a line, where
// nothing is a prefix.
func (f *Folding) Add(text string, continued bool) {
	// Bytes of zero first: they are a lost device index, or every second byte
	// of a log in UTF-16.
	text = strings.ReplaceAll(text, "\x00", "")
	if strings.Contains(text, "\x1b") {
		text = ANSIEscape().ReplaceAllString(text, "")
	}
	if strings.Contains(text, `\`) {
		text = escapes.Replace(text)
	}
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		if IsHarmless(line) {
			continued = false
			continue
		}
		if !continued {
			line = trimPrefixes(line)
			f.Lines = append(f.Lines, line)
		}
		continued = false
		for _, r := range normalizeSizes(line) {
			switch {
			case r >= 'A' && r <= 'Z':
				f.Compact = append(f.Compact, byte(r-'A'+'a'))
			case r > ' ' && r <= '~':
				f.Compact = append(f.Compact, byte(r))
			case r >= utf8.RuneSelf && printed(r):
				f.Compact = utf8.AppendRune(f.Compact, unicode.ToLower(r))
			}
		}
	}
}

func trimPrefixes(line string) string {
	line = strings.TrimSpace(line)
	for n := 0; n < maxPrefixes && line != ""; n++ {
		end := prefix(line)
		rest := strings.TrimSpace(line[end:])
		if end == 0 || rest == "" && line[0] == '[' {
			break // "[GPU is lost]" is no prefix where it is all that the line says
		}
		line = rest
	}
	return line
}

// printed reports whether r leaves a mark on paper.
func printed(r rune) bool {
	return r != unicode.ReplacementChar && unicode.IsGraphic(r) && !unicode.IsSpace(r)
}

// Has reports whether the text holds any of these, each in lower case and
// without white space.
func (f Folded) Has(words ...string) bool {
	return slices.ContainsFunc(words, func(w string) bool {
		return f.grams.mayContain(w) && strings.Contains(f.Compact, w)
	})
}

// FindMentions yields the text before and after each of the first mentions of a word.
func FindMentions(text, word string, mentions int) iter.Seq2[string, string] {
	return func(yield func(before, after string) bool) {
		for n, after := 0, text; n < mentions; n++ {
			var found bool
			if _, after, found = strings.Cut(after, word); !found || !yield(text[:len(text)-len(after)-len(word)], after) {
				return
			}
		}
	}
}

func hasAny(text string, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) })
}

// maxSign is how much of a line is looked at.
const maxSign = 400

// harmlessWords mark a notice that its library has dealt with: cuDNN, under TensorFlow,
// JAX or PyTorch, picks another algorithm. Such a line is not read, so that it hides no
// real error.
var harmlessWords = []string{"indicates that this is not a failure", "Warning: Plan failed with"}

// IsHarmless reports whether a line is such a notice.
func IsHarmless(line string) bool { return hasAny(line, harmlessWords) }
