package toyfleet

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

var (
	plainMatrix  = Matrix{Name: "a", Axes: "seq_len: [32, 48]", Search: "certify: none, checks: 4"}
	betweenSizes = facts.Size{SeqLen: 40, Batch: 1}
)

// lookUp makes the toy job ask in vain for some variables, from some length on and unless its cell sets them.
func lookUp(r *Rig, fromLength map[proto.WithheldVariable]int) *Rig {
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		for variable, length := range fromLength {
			if task.Cell.SeqLen >= length && task.Cell.Env[variable.Name] == "" {
				result.Evidence.Habits.Withheld = append(result.Evidence.Habits.Withheld, variable)
			}
		}
	}
	return r
}

func ignoring(m Matrix, names string) coordinator.SubmitRequest {
	const form = "apiVersion: oomfleet/v1\nname: %s\nworkload: {name: %q, ignore_env: [%s]}\nsearch: {%s}\naxes: {%s}"
	source := fmt.Sprintf(form, m.Name, Workload, names, m.Search, m.Axes)
	return coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated}
}

func sweepIgnoring(r *Rig, m Matrix, names string) proto.MatrixID {
	r.T.Helper()
	reply, err := r.Leader.Submit(r.T.Context(), ignoring(m, names))
	r.Must(err)
	r.Settle()
	return reply.Matrix.ID
}

func TestAWithheldVariableIsADoubtWhileItsMatrixDoesNotListIt(t *testing.T) {
	t.Parallel()
	r := lookUp(NewToyRig(t, sim.Driver), map[proto.WithheldVariable]int{
		{Name: "DTYPE"}:                     1,
		{Name: "AWS_REGION", Private: true}: 48,
	})
	id := r.SweepToy(plainMatrix)
	wantDoubt(r, betweenSizes, warning.WithheldVariable, "set it under axes.env")
	wantStanding(r, id, "DTYPE")
	runs := len(r.Toy.Runs)

	sweepIgnoring(r, plainMatrix, "DTYPE")
	wantDoubt(r, betweenSizes, warning.WithheldVariable, "workload.ignore_env: [AWS_REGION]")

	id = sweepIgnoring(r, plainMatrix, "DTYPE,AWS_REGION")
	wantTrust(r, betweenSizes)
	wantStanding(r, id, "are trusted")
	if report, _ := r.Replica.View().Report(id); len(report.Habits.Withheld) > 0 || len(r.Toy.Runs) > runs {
		t.Errorf("the status has %v, after %d more runs", report.Habits, len(r.Toy.Runs)-runs)
	}

	r.SweepToy(plainMatrix)
	wantDoubt(r, betweenSizes, warning.WithheldVariable, "DTYPE")
}

func TestOneMatrixCannotIgnoreAVariableForAnother(t *testing.T) {
	t.Parallel()
	for name, axes := range map[string]string{
		"with the same cells": plainMatrix.Axes,
		"with other settings": plainMatrix.Axes + ", env: {COLOUR: red}",
	} {
		t.Run(name, func(t *testing.T) {
			r := lookUp(NewToyRig(t, sim.Driver), map[proto.WithheldVariable]int{{Name: "DTYPE"}: 1})
			other := Matrix{Name: "b", Axes: axes, Search: plainMatrix.Search}
			r.SweepToy(other)
			id := sweepIgnoring(r, plainMatrix, "DTYPE")
			wantDoubt(r, betweenSizes, warning.WithheldVariable, "every matrix of the job, including b,")
			wantStanding(r, id, "including b,")

			sweepIgnoring(r, other, "DTYPE")
			wantTrust(r, betweenSizes)
			wantStanding(r, id, "are trusted")
		})
	}
}

func TestAMatrixThatSetsTheVariableNeedNotIgnoreIt(t *testing.T) {
	t.Parallel()
	r := lookUp(NewToyRig(t, sim.Driver), map[proto.WithheldVariable]int{{Name: "DTYPE"}: 1})
	r.SweepToy(Matrix{Name: "b", Axes: plainMatrix.Axes + ", env: {DTYPE: half}", Search: plainMatrix.Search})
	sweepIgnoring(r, plainMatrix, "DTYPE")
	wantTrust(r, betweenSizes)
}

func TestAMatrixThatSetsTheVariableIsTrustedButNotTheOldAnswers(t *testing.T) {
	t.Parallel()
	r := lookUp(NewToyRig(t, sim.Driver), map[proto.WithheldVariable]int{{Name: "DTYPE"}: 1})
	r.SweepToy(plainMatrix)
	withVariable := plainMatrix
	withVariable.Axes += ", env: {DTYPE: float32}"
	wantStanding(r, r.SweepToy(withVariable), "are trusted")
	if without := r.askToy(sim.Driver, betweenSizes.SeqLen).WarningList(); !without.Has(warning.WithheldVariable) {
		t.Errorf("the quota without the variable has %q", without.Messages())
	}
}

func TestAWithheldVariableStaysADoubtWhileItsCellsAreMeasuredAgain(t *testing.T) {
	t.Parallel()
	r := lookUp(NewToyRig(t, sim.Driver), map[proto.WithheldVariable]int{{Name: "DTYPE"}: 1})
	r.SweepToy(plainMatrix)
	again := plainMatrix
	again.Remeasure = true
	r.Toy.Spoil = nil
	r.SubmitToy(again)
	wantDoubt(r, betweenSizes, warning.WithheldVariable, "DTYPE")
	r.Settle()
	wantTrust(r, betweenSizes)
}

func TestListingSomeOfManyVariablesDoesNotHideTheRest(t *testing.T) {
	t.Parallel()
	variables := map[proto.WithheldVariable]int{}
	for i := range 3 * proto.MaxHabitNames {
		variables[proto.WithheldVariable{Name: fmt.Sprint("SETTING_", i)}] = 1
	}
	r := lookUp(NewToyRig(t, sim.Driver), variables)
	id := sweepIgnoring(r, plainMatrix, "SETTING_0")
	report, _ := r.Replica.View().Report(id)
	if got := len(report.Habits.Withheld); got != len(variables)-1 {
		t.Errorf("the status has %d variables", got)
	}
}

func TestACredentialIsNoDoubt(t *testing.T) {
	t.Parallel()
	token := proto.WithheldVariable{Name: "HF_TOKEN", Private: true, Credential: true}
	r := lookUp(NewToyRig(t, sim.Driver), map[proto.WithheldVariable]int{token: 1})
	r.SweepToy(plainMatrix)
	wantTrust(r, betweenSizes)
}
