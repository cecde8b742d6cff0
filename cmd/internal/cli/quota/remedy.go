package quota

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
)

// commandFor returns a quota command with the user's flags, and with a remedy's flags in place of those that they
// override. It leaves out a search's --quota.
func (q *request) commandFor(command, flags string) string {
	words, added := strings.Fields(command), strings.Fields(flags)
	q.command.Flags().Visit(func(f *pflag.Flag) {
		name := "--" + f.Name
		switch pairs, isList := f.Value.(pflag.SliceValue); {
		case isList:
			for _, pair := range pairs.GetSlice() {
				if key, _, _ := strings.Cut(pair, "="); !strings.Contains(flags, name+" "+key+"=") {
					words = append(words, name, pair)
				}
			}
		case slices.Contains(added, name), name == "--quota":
		case f.Value.Type() != "bool":
			words = append(words, name, f.Value.String())
		case f.Value.String() == "true":
			words = append(words, name)
		}
	})
	return jobspec.QuoteCommand(append(words, added...)...)
}
