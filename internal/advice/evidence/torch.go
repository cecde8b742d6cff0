package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/inventory"
	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// verifiedOn returns the torch version of a real run that fit under the measured memory limit, preferring the version
// that the user named. Without such a run, it returns the version that the measurement is filed under.
func verifiedOn(r *registry.Record, named string) string {
	var found string
	for i := range r.Runs {
		run := &r.Runs[i]
		if run.Kind == proto.TaskProbe && run.Quota == boundaryOf(r) && run.Outcome.Verdict() == proto.VerdictPass {
			if found = run.Stack.Torch; answer.IsVersion(found, named) {
				break
			}
		}
	}
	return cmp.Or(found, r.Group().Torch)
}

// isOfTorch reports whether a record speaks for the job's version of torch. All do if that version has no results.
func (in *query) isOfTorch(r *registry.Record) bool {
	torch := r.Group().Torch
	return !in.scope.hasOwnTorch || torch == "" || in.usesTorch(torch)
}

// dropOtherTorches discards the results from other torch versions, if the job was verified on the requested version.
func (in *query) dropOtherTorches() {
	other := func(r *registry.Record) bool { return !answer.IsVersion(verifiedOn(r, in.q.Torch), in.q.Torch) }
	if in.q.Torch != "" && in.finest(in.q.Kind, func(r *registry.Record) bool { return isTested(r) && !other(r) }) != nil {
		in.here = slices.DeleteFunc(in.here, other)
	}
}

// predictForOtherTorch sizes a job that was tested only on a torch version other than the requested version. It
// simulates the job if it can, and otherwise treats the tested memory need as an unverified prediction.
func predictForOtherTorch(in *query, r *registry.Record, tested string) finding {
	reuse := func(in *query) finding {
		f := citeRecord(in, r, answer.BasisPrediction, r.Settled.Boundary)
		f.allowances.Kind = sizing.Predicted
		return f
	}
	f := findFirst(in, replayRecordings, in.scope.source.replayModel, reuse)
	note := fmt.Sprintf("NOT VERIFIED on torch %s: the test runs of this cell used torch %s", in.q.Torch, cmp.Or(tested, "of an unknown version"))
	f.notes = slices.Insert(f.notes, 0, note)
	return f
}

// findTorchScopes returns a job's measurements for each torch that its GPUs have and that has results. It returns nil
// if the results leave no choice, or none is for such a torch, as when a command brings its own.
func (f *Fleet) findTorchScopes(s scope, q answer.Question) (scopes map[string]scope, err error) {
	measured := lists.Distinct(s.stacks, func(at stack) string { return at.torch })
	if len(measured) < 2 || !s.followsAgentsTorch(s.torch()) {
		return nil, nil
	}
	scopes = map[string]scope{}
	for q.Torch = range s.gpus.HostsByTorch() {
		if q.Torch != "" && slices.Contains(measured, q.Torch) {
			if scopes[q.Torch], err = f.findDriverScope(q); err != nil {
				return nil, err
			}
		}
	}
	return scopes, nil
}

// followsAgentsTorch reports whether a job that ran under a torch would run under its agent's. A command may have its own.
func (s scope) followsAgentsTorch(torch string) bool {
	_, isCommand := proto.Workload{Name: s.subject.Workload, Params: s.subject.Params}.Command()
	return !isCommand || s.gpus.HadTorch(torch)
}

// answerForTorches returns an answer that holds under each torch that the GPUs have, and names the GPUs under whose
// torch the job was not measured. A torch that no GPU has any more does not count.
func (s scope) answerForTorches(q answer.Question, ask asker) (answer.Recommendation, error) {
	var answers []answer.Recommendation
	var measured []string
	for _, torch := range slices.Sorted(maps.Keys(s.torches)) {
		named := q
		named.Torch = torch
		if r, err := ask(s.torches[torch], named); err == nil {
			// Memory models and estimates use only that torch's cells, but a size's own cell may be another's.
			if s.torches[torch].hasOwnTorch && (r.Torch == torch || r.CellID == "" && r.Basis != answer.BasisRecording) {
				measured, r.Torch = append(measured, torch), torch
			}
			answers = append(answers, r)
		} else if answer.IsRefusal(err, answer.NothingFits) {
			return r, err
		}
	}
	if len(answers) == 0 {
		r, err := ask(s, q)
		if err != nil {
			return r, err
		}
		answers, measured = append(answers, r), []string{cmp.Or(r.Torch, s.torch())}
	}
	r := answers[0]
	if len(answers) > 1 {
		r = combine(answers)
	}
	r.NotCovered = slices.Concat(s.gpus.Warnings(), s.warnOfTorches(measured))
	return r, nil
}

// warnOfTorches names the GPUs whose torch is none of those under which a job was measured.
func (s scope) warnOfTorches(measured []string) (warnings []string) {
	if s.torch() == "" || !s.followsAgentsTorch(s.torch()) {
		return nil
	}
	hosts := s.gpus.HostsByTorch()
	for _, torch := range slices.Sorted(maps.Keys(hosts)) {
		if torch != "" && !slices.Contains(measured, torch) {
			warnings = append(warnings, inventory.WarnOf(hosts[torch], fmt.Sprintf("because it was not measured under torch %.64s; sweep the job there, or take that version's formula", torch))...)
		}
	}
	return warnings
}

// torch returns the torch version of the workload's newest run. It is empty if no run reported a version.
func (s scope) torch() string {
	if run := s.facts.torch; run != nil {
		return run.Stack.Torch
	}
	return ""
}

// jobSettings are a job's allocator settings, with notes on them for the user.
type jobSettings struct {
	allocator.Settings
	notes []string
	// modelled is false if the settings cannot be simulated. They then hold the defaults.
	modelled bool
}

// readSettings parses the job's allocator settings as its torch version would. If the user named no version, a fleet assumes
// the version of its newest run, and the built-in data allows for any version.
func (s scope) readSettings(q answer.Question) (jobSettings, error) {
	env := proto.Cell{Env: s.subject.Env}.AllocatorEnv()
	torch, anyTorch := cmp.Or(q.Torch, s.torch()), q.Torch == "" && s.model != nil
	r, err := allocator.ReadEnv(env, torch)
	switch {
	case r.Ignored && !answer.BeforeTorch210(s.torch()): // an old torch ignores PYTORCH_ALLOC_CONF, so the printed commands set PYTORCH_CUDA_ALLOC_CONF
		r, err = allocator.ReadEnv(map[string]string{allocator.EnvConf: env[allocator.EnvConfNew]}, torch)
	case err != nil && anyTorch:
		r, err = allocator.ReadEnv(env, "")
	}
	if anyTorch {
		torch = ""
	}
	r.Settings = r.Settings.WithTies(allocator.TieRulesOf(torch))
	r.Settings.NoRetry = r.Throws && q.LimitsProcess()
	return jobSettings{r.Settings, r.Notes, err == nil}, err
}
