package cli

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func Counted(n int, noun string) string { return lists.Counted(n, noun) }

// Quoted is a word as a shell takes it, and as a terminal shows it.
func Quoted(word string) string { return jobspec.QuoteShell(word) }

// OneLine shows what cannot be printed as an escape.
func OneLine(text string) string { return jobspec.OneLine(text) }

func NameOr(name string) string { return cmp.Or(name, "unknown") }

func InGiB(b int64) float64 { return float64(b) / float64(proto.GiB) }

// Prefixed returns text after a prefix, or nothing if text is empty.
func Prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}
