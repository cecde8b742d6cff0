package measure

import (
	"maps"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// lowerLimits returns an answer's parameters with the values that a command has for its upper limits, since the answer
// holds for those too. It refuses a larger value than was asked about. own is the job's command, with its placeholders.
func lowerLimits(r answer.Recommendation, own, command []string) (map[string]string, error) {
	others := maps.Clone(r.Params)
	for name := range r.UpperLimits {
		delete(others, name)
	}
	template := commandline.ParseTemplate(fillParams(own, others))
	given, _ := template.FindIn(command)

	lowered := maps.Clone(r.Params)
	for _, name := range slices.Sorted(maps.Keys(r.UpperLimits)) {
		values := template.ReadNumbers(given, name)
		if len(values) == 0 {
			continue
		}

		asked, _ := proto.ParseUpperLimit(r.Params[name])
		value := slices.Max(values)
		if value > asked || value == 0 { // 0 may mean that there is no limit
			const form = "the job was not started: its command has %s=%d, but the cap is for 1 to %d; " +
				"ask with --param %[1]s=%[2]d"
			return nil, exitcode.Usagef(form, name, value, asked)
		}
		lowered[name] = strconv.Itoa(value)
	}
	return lowered, nil
}
