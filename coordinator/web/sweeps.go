package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// sweepRow is a sweep with its rollouts, the most urgent first.
type sweepRow struct {
	registry.Summary
	Rollouts []rolloutRow
	// LacksAgent says that some of its cells wait for a GPU model and driver that no agent has.
	LacksAgent bool
	// Warnings say in a few words what Home warns of, other than a rollout or a missing agent.
	Warnings []string
	// FailedUntrusted says that it has only failed cells, and that its matrix is not trusted. Home does not warn of
	// cells that merely do not fit the card.
	FailedUntrusted bool
}

const notTrustedLabel = "not trusted"

// NeedsAction implements listed.
func (s sweepRow) NeedsAction() bool {
	hasOpenRollout := len(s.Rollouts) > 0 && s.Rollouts[0].Open
	return s.LacksAgent || hasOpenRollout || len(s.Warnings) > 0
}

// sweepsData is what the list of sweeps shows.
type sweepsData struct {
	listWithPolicies[sweepRow]
	// Unchecked says why the list may miss a sweep that needs action.
	Unchecked []string
}

// Cards lists the sweep's GPU models without their brand.
func (s sweepRow) Cards() string {
	return strings.Join(lists.Map(strings.Split(s.GPU, ", "), diff.ShortGPU), ", ")
}

// Cause says why the sweep ran.
func (s sweepRow) Cause() string { return cmp.Or(s.Trigger, "submission") }

// Submitter returns the name of the submitter's token, which is empty in a fleet without tokens.
func (s sweepRow) Submitter() string {
	hasTrigger := s.Rollout != nil && s.Rollout.Trigger != nil
	if s.By == "" && hasTrigger && !s.Rollout.HasTrigger(proto.TriggerRepeat, registry.TriggerQuestion) {
		return "the fleet"
	}
	return s.By
}

// causeKind is Cause without the version or id that makes it unique.
func (s sweepRow) causeKind() []string {
	for _, kind := range []string{"new driver", "new torch", "driver", "repeat"} {
		if strings.HasPrefix(s.Trigger, kind) {
			return []string{kind}
		}
	}
	return []string{s.Cause()}
}

// countFinishedCells leaves out the cells of a cancelled sweep that another one has settled since.
func countFinishedCells(s registry.Summary) int {
	return s.Counts.Settled() - s.Counts.Cancelled - s.SettledLater
}

func (s sweepRow) describeCells() string {
	text := fmt.Sprintf("%d of %d", countFinishedCells(s.Summary), s.Counts.Total)
	if s.Counts.Failed > 0 {
		text += fmt.Sprintf(", %d failed", s.Counts.Failed)
	}
	return text
}

func (s sweepRow) describeRollouts() string {
	texts := lists.Map(s.Rollouts, func(r rolloutRow) string { return r.Status() + ": " + r.Advice() })
	return strings.Join(texts, " ")
}

func (s *site) sweeps(r *http.Request, client *api.Client) (any, error) {
	sweeps, err := client.Sweeps(r.Context())
	if err != nil {
		return nil, err
	}
	rollouts, err := listRollouts(r, client)
	if err != nil {
		return nil, err
	}
	bySweep := map[proto.MatrixID][]rolloutRow{}
	for _, one := range rollouts.Rows {
		bySweep[one.Sweep.ID] = append(bySweep[one.Sweep.ID], one)
	}
	checked := askFindings(r, client)
	warnings := listWarnings(sweeps.Sweeps, checked.Findings, rollouts.blockedPolicies)

	ctx, cancel := context.WithTimeout(r.Context(), findingsWithin)
	defer cancel()
	rows := lists.Map(sweeps.Sweeps, func(s registry.Summary) sweepRow {
		row := sweepRow{Summary: s, Rollouts: bySweep[s.Matrix.ID], Warnings: warnings[s.Matrix.ID]}
		row.LacksAgent = lacksAgent(ctx, client, s)
		row.FailedUntrusted = !slices.Contains(row.Warnings, notTrustedLabel) && hasFailedUntrusted(ctx, client, s)
		return row
	})
	shown := newList(rows, sweepColumns(), r.URL.Query(), historyRows)
	return sweepsData{listWithPolicies[sweepRow]{shown, rollouts.Policies, rollouts.Blocked}, checked.Notes}, nil
}

// listWarnings returns a label for each finding and each blocked policy, by the sweeps that they are about. sweeps has
// the newest first, and that one stands for a matrix that a finding names.
func listWarnings(
	sweeps []registry.Summary, findings []api.Finding, blocked []proto.MatrixID,
) map[proto.MatrixID][]string {
	byName := map[string]proto.MatrixID{}
	for _, s := range slices.Backward(sweeps) {
		byName[s.Matrix.Name] = s.Matrix.ID
	}
	for _, s := range sweeps {
		byName[string(s.Matrix.ID)] = s.Matrix.ID
	}

	warnings := map[proto.MatrixID][]string{}
	for _, finding := range findings {
		for _, name := range finding.ListSweeps() {
			id := byName[name]
			warnings[id] = lists.AddNew(warnings[id], labelFinding(finding.Kind))
		}
	}
	for _, id := range blocked {
		warnings[id] = lists.AddNew(warnings[id], "policy blocked")
	}
	return warnings
}

// labelFinding says in a few words what a finding has against a sweep.
func labelFinding(kind health.Kind) string {
	return cmp.Or(map[health.Kind]string{
		health.CellsFailed:      "cells failed",
		health.ResultsOutdated:  notTrustedLabel,
		health.JobChanged:       "job changed",
		health.ResultsUnwatched: "job not watched",
	}[kind], "see Health")
}

// lacksAgent reports whether a sweep is known to wait for an agent that is not there.
func lacksAgent(ctx context.Context, client *api.Client, s registry.Summary) bool {
	if s.State != registry.SweepRunning || ctx.Err() != nil {
		return false
	}
	progress, _ := client.Progress(ctx, s.Matrix.ID) // the list is of use without it, and Home says what has failed
	areAllSetAside := len(progress.Waits) == 1 && progress.Waits[0].Cause == proto.StopSetAside
	return areAllSetAside ||
		slices.ContainsFunc(progress.Waits, func(w proto.Wait) bool { return w.Reason == proto.WaitNoAgent })
}

// hasFailedUntrusted reports whether a sweep has only failed cells, and its own page says "not trusted". A later sweep
// of its matrix may have mended that.
func hasFailedUntrusted(ctx context.Context, client *api.Client, s registry.Summary) bool {
	hasOnlyFailed := s.Counts.Failed > 0 && s.Counts.Failed+s.Counts.Cancelled == s.Counts.Total
	if !hasOnlyFailed || ctx.Err() != nil {
		return false
	}
	found, err := client.Standing(ctx, s.Matrix.ID)
	return err == nil && len(found.Causes) > 0
}

func sweepColumns() []column[sweepRow] {
	states := func(s sweepRow) []string {
		values := []string{s.State}
		if s.Fitting {
			values = []string{"fitting"}
		}
		if s.Counts.Failed > 0 {
			values = append(values, "with failed cells")
		}
		return values
	}
	return []column[sweepRow]{
		{key: "id", title: "Sweep", text: func(s sweepRow) string { return string(s.Matrix.ID) }},
		{key: "name", title: "Matrix", hidden: true, text: func(s sweepRow) string { return s.Matrix.Name }},
		{key: "gpu", title: "Card", menu: true, text: sweepRow.Cards, values: func(s sweepRow) []string { return strings.Split(s.Cards(), ", ") }},
		{key: "driver", title: "Driver", menu: true, text: func(s sweepRow) string { return s.Driver },
			values: func(s sweepRow) []string { return strings.Split(s.Driver, ", ") }},
		{key: "trigger", title: "Trigger", menu: true, text: sweepRow.Cause, values: sweepRow.causeKind},
		{key: "by", title: "By", menu: true, text: sweepRow.Submitter},
		{key: "submitted", title: "Submitted", text: func(s sweepRow) string { return s.Submitted.UTC().Format(time.RFC3339) },
			compare: func(a, b sweepRow) int { return a.Submitted.Compare(b.Submitted) }},
		{key: "state", title: "State", menu: true, text: func(s sweepRow) string { return s.State }, values: states},
		{key: "cells", title: "Cells", text: sweepRow.describeCells, compare: func(a, b sweepRow) int { return a.Counts.Total - b.Counts.Total }},
		{key: "rollout", title: "Rollout", text: sweepRow.describeRollouts, compare: func(a, b sweepRow) int {
			return cmp.Or(trueFirst(len(a.Rollouts) > 0, len(b.Rollouts) > 0), slices.CompareFunc(a.Rollouts, b.Rollouts, compareUrgency))
		}},
		{key: "origin", title: "Origin", menu: true, hidden: true, text: func(s sweepRow) string { return string(s.Origin) }},
	}
}
