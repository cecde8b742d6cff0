package quotaflags

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

// Environment looks up a variable of the job that is going to run. It fails if the value cannot be known.
type Environment func(name string) (value string, isSet bool, err error)

// OwnEnvironment is that of a job which inherits this process's variables.
func OwnEnvironment(name string) (value string, isSet bool, err error) {
	value, isSet = os.LookupEnv(name)
	return value, isSet, nil
}

// AskUnder asks for the quota of a job with an environment. If that has variables which the fleet has swept, it adds
// them to the question, and asks again. No other variable leaves the job.
func (f *Question) AskUnder(job Environment, ask func() (api.Recommendation, error)) (api.Recommendation, error) {
	r, err := ask()
	swept := r.SweptVariables
	if refusal, isRefused := errors.AsType[*api.Problem](err); isRefused {
		swept = refusal.SweptVariables
	}
	var found []string
	for _, name := range swept {
		if slices.ContainsFunc(f.Env, func(pair string) bool { return strings.HasPrefix(pair, name+"=") }) {
			continue
		}
		value, isSet, err := job(name)
		if err != nil {
			return api.Recommendation{}, err
		}
		if isSet {
			found = append(found, name+"="+value)
		}
	}
	if len(found) == 0 {
		return r, err
	}
	f.Env = slices.Concat(f.Env, found)
	return ask()
}
