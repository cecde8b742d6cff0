package measure

import (
	"errors"
	"slices"

	"github.com/spf13/pflag"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// checkFreeMemory warns if the GPU has no room for the job now, and under --strict refuses the job.
// A reserve of 0 is not known.
func (a *app) checkFreeMemory(f *runFlags, limit, reserve proto.Bytes) error {
	warning := f.question.WarnOfFreeMemory(limit, reserve)
	if warning == "" {
		return nil
	}
	if f.strict {
		return exitcode.Usagef("the job was not started: %s. Leave out --strict to run it anyway", warning)
	}
	a.printWarnings([]string{warning})
	return nil
}

// explainRefusal is quotaflags.Explain without the advice to ask for another kind of quota, which run cannot set.
func explainRefusal(a *cli.App, err error) error {
	problem, refused := errors.AsType[*api.Problem](err)
	if refused {
		problem.DropWayOut("quota_kind")
	}
	return quotaflags.Explain(a, err)
}

// recommendCommand returns the quota recommend command that asks what run has asked. That includes what run found out
// by itself: this machine's card, and the allocator settings of this shell.
func recommendCommand(flags *pflag.FlagSet, q *quotaflags.Question) string {
	words := []string{"fleetctl", "quota", "recommend"}
	add := func(name string, values ...string) {
		for _, value := range values {
			if value != "" {
				words = append(words, "--"+name, value)
			}
		}
	}
	notCopied := []string{"strict", "production", "cap", "gpu", "driver", "card-memory", "env", "param"}
	flags.Visit(func(flag *pflag.Flag) {
		switch {
		case slices.Contains(notCopied, flag.Name):
		case flag.Value.Type() == "bool":
			words = append(words, "--"+flag.Name+"="+flag.Value.String())
		default:
			add(flag.Name, flag.Value.String())
		}
	})
	add("gpu", q.GPU)
	add("driver", q.Driver)
	add("card-memory", q.CardMemory)
	add("env", q.Env...)
	add("param", q.Params...)
	return jobspec.QuoteCommand(words...)
}
