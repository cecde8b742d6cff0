// Package paramtest draws values of parameters for the tests that say that a value stays text.
package paramtest

import (
	"strings"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/proto"
)

// Text draws texts of pieces that mean something to a shell, a spreadsheet, a browser, YAML or a file system.
func Text() *rapid.Generator[string] {
	harmless := []string{"a", "gpt2", "1", "0.5", "e", "true", "/", ".", "..", "-", "_"}
	others := []string{"--", " ", "\t", "\n", ",", ";", "|", "&", "$(a)", "`a`", "*", "~", "'", `"`, `\`, "=", "+", "@",
		"{seq_len}", "<b>", "#", "%2e", "é"}
	pieces := rapid.OneOf(
		rapid.SliceOfN(rapid.SampledFrom(harmless), 1, 5),
		rapid.SliceOfN(rapid.SampledFrom(append(others, harmless...)), 0, 5),
	)
	return rapid.Map(pieces, func(pieces []string) string { return strings.Join(pieces, "") })
}

// Workload draws a command with a value that it can be given, or a function with any text. The parameter is called
// model, which has a place in the workload's name.
func Workload() *rapid.Generator[proto.Workload] {
	return rapid.Map(Text(), func(value string) proto.Workload {
		w := proto.Workload{Name: "mine:train", Params: map[string]string{"model": value}}
		if commandline.CheckValue(value) == nil {
			w.Name = "train"
			return w.WithCommand("python train.py {model}")
		}
		return w
	})
}

// IsFormula reports whether a spreadsheet would calculate a cell.
func IsFormula(cell string) bool { return strings.IndexAny(cell, "=+-@\t\r") == 0 }
