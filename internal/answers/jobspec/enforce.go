package jobspec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// manualFraction is the variable that a script with an old torch may pass to torch itself.
const manualFraction = "OOMFLEET_MEMORY_FRACTION"

// ErrNeedsHook is returned when no variable alone can cap a job.
var ErrNeedsHook = errors.New("no variable can cap this job under torch before 2.10")

// CheckTorch refuses what is not a version of torch. Empty means unknown.
func CheckTorch(version string) error {
	if version != "" && !allocator.TorchBefore(version, math.MaxInt, 0) {
		return fmt.Errorf("%.40q is not a version of torch, like 2.6", version)
	}
	return nil
}

// Enforce is New for plugins, which change jobs that they cannot look into.
//
// With hook, recorder.CapHook will be on the job's PYTHONPATH, and caps every version of torch. The job then gets the
// allocator's variables as they were swept, unless keepsFallback adds a fraction.
//
// Without hook, the fraction is all that there is. A job that may not leave it alone gets ErrNoVariable, and one whose
// torch would ignore it gets ErrNeedsHook. That torch is o.Torch, or else the one that was measured.
func Enforce(r answer.Recommendation, o Options, hook bool) (Spec, error) {
	o.isHookOnly = o.isHookOnly || (hook && !keepsFallback(r, o.Format))
	s, err := limit(r, o, hook)

	assumptions := describeAssumptions(r)
	if o.Reporting != nil {
		if others := o.Reporting.describeOtherLoadings(r); others != "" {
			assumptions += ". If your job differs, use " + others
		}
	}
	if s.restsOnAssumedSettings(r) && assumptions == "" {
		assumptions = leavesSettingsAlone
	} else if s.restsOnAssumedSettings(r) {
		assumptions += ". It also assumes " + leavesSettingsAlone
	}
	if assumptions != "" {
		s.Annotations = append(s.Annotations, Pair{"assumes", assumptions})
	}
	return s, err
}

// restsOnAssumedSettings reports whether a variable has the cap of a job that is not known to leave it alone.
func (s Spec) restsOnAssumedSettings(r answer.Recommendation) bool {
	hasFraction := func(v Pair) bool { return strings.Contains(v.Value, "per_process_memory_fraction:") }
	return r.SettingsUse != proto.SettingsUntouched && slices.ContainsFunc(s.Vars, hasFraction)
}

func limit(r answer.Recommendation, o Options, hook bool) (s Spec, err error) {
	switch {
	case r.QuotaKind != proto.QuotaAllocator:
		return build(r, o)
	case o.isHookOnly:
		s, err = build(r, o)
	default:
		s, err = buildWithFraction(r, o, hook)
	}
	if err != nil || !hook {
		return s, err
	}

	vars := s.mapVars()
	vars[jobreport.EnvCap] = fmt.Sprint(int64(r.Quota))
	if o.Reporting != nil {
		job := o.Reporting.Variable(r)
		vars[job.Name] = job.Value
	}
	s.setVars(vars)
	return s, nil
}

// buildWithFraction puts the cap into a variable. Torch before 2.10 does not start with a fraction in
// PYTORCH_CUDA_ALLOC_CONF, so that is set only if o.Torch declares a later one. Otherwise the fraction goes into
// PYTORCH_ALLOC_CONF, which older versions ignore.
func buildWithFraction(r answer.Recommendation, o Options, hook bool) (Spec, error) {
	if err := checkVariable(r); err != nil {
		return Spec{}, err
	}
	torch := o.Torch
	o.Torch = "2.10"
	s, err := build(r, o)
	if err != nil {
		return s, err
	}

	vars := s.mapVars()
	_, fraction, _ := strings.Cut(cmp.Or(vars[allocator.EnvConf], vars[allocator.EnvConfNew]), "per_process_memory_fraction:")
	if fraction == "" && !hook {
		return Spec{}, errors.New("the cap is a fraction of the card, and no card was named: give the webhook --gpu")
	}
	if jobs := cmp.Or(torch, r.Torch); !hook && (jobs == "" || answer.BeforeTorch210(jobs)) {
		return Spec{}, ErrNeedsHook
	}
	// The job's own settings hide the new name, so only the torch that a fleet has measured can decide.
	if _, isHidden := r.Env[allocator.EnvConf]; isHidden && !hook && !r.IsBuiltIn() {
		torch = cmp.Or(torch, r.Torch)
	}
	if torch == "" || answer.BeforeTorch210(torch) {
		if vars, err = varsForAnyTorch(r, fraction, torch != "", hook); err != nil {
			return Spec{}, err
		}
	}
	s.setVars(vars)
	return s, nil
}

func varsForAnyTorch(r answer.Recommendation, fraction string, knownOld, hook bool) (map[string]string, error) {
	vars := maps.Collect(maps.All(r.Env))
	if answer.BeforeTorch210(r.Torch) && fraction != "" { // measured without the new name
		delete(vars, allocator.EnvConfNew)
		vars[manualFraction] = fraction
	}
	settings := strings.TrimRight(vars[allocator.EnvConfNew], ", \t")
	if _, set := vars[allocator.EnvConf]; !set && hook && settings != "" {
		vars[allocator.EnvConf] = vars[allocator.EnvConfNew] // the cap holds only under these settings
	}
	// Torch reads only the old name where that is set.
	switch _, hidden := vars[allocator.EnvConf]; {
	case !hidden && !knownOld && fraction != "":
		vars[allocator.EnvConfNew] = strings.TrimPrefix(settings+",per_process_memory_fraction:"+fraction, ",")
	case !hook:
		return nil, ErrNeedsHook
	}
	return vars, nil
}
