package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/base/lists"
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

// dropOtherTorches discards the results from other torch versions, if the size has a boundary for the requested one.
// A cell that was only predicted names no torch, and stands for the requested one if that has other results.
func (in *query) dropOtherTorches() {
	if in.q.Torch == "" {
		return
	}
	isOwn := func(r *registry.Record) bool { return answer.IsVersion(verifiedOn(r, in.q.Torch), in.q.Torch) }
	mayBeOwn := func(r *registry.Record) bool {
		return isOwn(r) || (in.scope.hasOwnTorch && r.Group().Torch == "")
	}
	for _, keep := range []func(*registry.Record) bool{isOwn, mayBeOwn} {
		if in.finest(in.q.Kind, func(r *registry.Record) bool { return boundaryOf(r) > 0 && keep(r) }) != nil {
			in.here = lists.Keep(in.here, keep)
			return
		}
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

// findTorchScopes returns a job's measurements for each version of torch that needs a part of its own.
func (f *Fleet) findTorchScopes(s scope, q answer.Question) (map[string]scope, error) {
	measured := lists.Distinct(s.stacks, func(at stack) string { return at.torch })
	scopes := map[string]scope{}
	for _, torch := range s.chooseTorches(measured) {
		if torch == "" {
			continue
		}
		q.Torch = torch
		own, err := f.findDriverScope(q)
		if err != nil {
			return nil, err
		}
		scopes[torch] = own
	}
	return scopes, nil
}

// answerForTorches returns an answer that holds under each torch that the GPUs have, and that has results.
func (s scope) answerForTorches(q answer.Question, ask asker) (quotaAnswer, error) {
	var answers []quotaAnswer
	for _, torch := range slices.Sorted(maps.Keys(s.torches)) {
		named := q
		named.Torch = torch
		own := s.torches[torch]
		a, err := ask(own, named)
		if answer.IsRefusal(err, answer.NothingFits) {
			return a, err
		}
		if err != nil {
			continue
		}
		if own.hasOwnTorch && own.measuredTorch(a.Recommendation, torch) == torch {
			a.Torch = torch
		}
		answers = append(answers, a)
	}
	switch len(answers) {
	case 0:
		return ask(s, q)
	case 1:
		return answers[0], nil
	}
	return combine(answers), nil
}

// measuredTorch returns the version under which an answer's evidence was measured. named is the one that was asked for.
func (s scope) measuredTorch(r answer.Recommendation, named string) string {
	// Memory models and estimates use only the named version's cells, but a size's own cell may be another's.
	citesCell := r.CellID != "" || r.Basis == answer.BasisRecording
	mayBeAnothers := citesCell && r.Torch != ""
	if named != "" && s.hasOwnTorch && !mayBeAnothers {
		return s.fullTorch(named)
	}
	return cmp.Or(r.Torch, s.torch())
}

// fullTorch returns the measured version that a shortened one stands for. Without one, it is that of the newest run.
func (s scope) fullTorch(named string) string {
	if named == "" {
		return s.torch()
	}
	for _, at := range s.stacks {
		if at.torch != named && answer.IsVersion(at.torch, named) {
			return at.torch
		}
	}
	return named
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
