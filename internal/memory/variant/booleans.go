package variant

import (
	"iter"
	"maps"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/proto"
)

// SpellAsSwept returns a request's parameters with true and false in the spelling of the swept workloads, so that
// true finds a matrix's True. A spelling that was swept itself stays, because a script may tell the two apart.
func SpellAsSwept(asked map[string]string, swept iter.Seq[proto.Workload]) map[string]string {
	spelt := maps.Clone(asked)
	for name, value := range asked {
		if _, isBoolean := commandline.ParseBoolean(value); isBoolean {
			spelt[name] = findSpelling(name, value, swept)
		}
	}
	return spelt
}

// findSpelling returns the value itself, unless it was swept in exactly one other spelling.
func findSpelling(name, value string, swept iter.Seq[proto.Workload]) string {
	wanted, _ := commandline.ParseBoolean(value)
	others := map[string]bool{}
	for w := range swept {
		text := w.Params[name]
		if text == value {
			return value
		}
		if got, isBoolean := commandline.ParseBoolean(text); isBoolean && got == wanted {
			others[text] = true
		}
	}
	for text := range others {
		if len(others) == 1 {
			return text
		}
	}
	return value
}
