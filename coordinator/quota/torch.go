package quota

import (
	"cmp"
	"errors"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// BeforeTorch210 is whether a version of torch is known and before 2.10, the first
// that reads PYTORCH_ALLOC_CONF and has a key for a memory fraction.
func BeforeTorch210(version string) bool {
	return allocator.TorchBefore(version, 2, 10)
}

// CheckSettings refuses allocator settings that are newer than the job's version of torch,
// under either name of the variable.
func CheckSettings(vars map[string]string, torch string) error {
	env := map[string]string{allocator.EnvConf: cmp.Or(vars[allocator.EnvConf], vars[allocator.EnvConfNew])}
	_, errAny := allocator.ReadEnv(env, "") // settings that cannot be replayed may still have been measured
	if _, err := allocator.ReadEnv(env, torch); err != nil && errAny == nil {
		return err
	}
	return nil
}

// torch is the version of the scope's newest run; empty where none names one.
func (s scope) torch() string {
	if run := s.cells.summary().torch; run != nil {
		return run.Stack.Torch
	}
	return ""
}

// jobStack is what a question says about the allocator that the job will run with.
type jobStack struct {
	torch    string // empty if unknown
	uncapped bool   // the limit is on the process or the GPU, not on the allocator
}

func jobStackOf(q Question) jobStack { return jobStack{torch: q.Torch, uncapped: q.limitsProcess()} }

// reading is what the job's version of torch makes of the question's variables. If the
// question names none, a fleet assumes that of its runs, and a built-in answer holds for any.
func (s scope) reading() (allocator.Reading, error) {
	env := proto.Cell{Env: s.subject.Env}.AllocatorEnv()
	torch, anyTorch := cmp.Or(s.job.torch, s.torch()), s.job.torch == "" && s.model != nil
	r, err := allocator.ReadEnv(env, torch)
	switch {
	case r.Ignored && !BeforeTorch210(s.torch()): // the printed lines use the name that the job's torch reads
		r, err = allocator.ReadEnv(map[string]string{allocator.EnvConf: env[allocator.EnvConfNew]}, torch)
	case err != nil && anyTorch:
		r, err = allocator.ReadEnv(env, "")
	}
	if anyTorch {
		torch = ""
	}
	r.Settings = r.Settings.WithTies(allocator.TieRulesOf(torch))
	r.Settings.NoRetry = r.Throws && s.job.uncapped
	return r, err
}

// refuseSettings is the refusal of settings with which torch does not start. Those that
// no replay knows are fine: their cells are probed.
func refuseSettings(err error) error {
	var unsupported *allocator.UnsupportedEnvError
	if err == nil || errors.Is(err, allocator.ErrBackend) || errors.As(err, &unsupported) {
		return nil
	}
	return refusef(BadQuestion, "env: %v", err)
}
