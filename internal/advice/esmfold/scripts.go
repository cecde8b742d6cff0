package esmfold

import (
	"cmp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// Script is a way of calling ESMFold that differs from the recorded run, and that a cap must cover too.
type Script struct {
	Model *workloads.Model
	// Reason is the margin rule that covers the script, and Name describes the script for people.
	Reason sizing.Rule
	Name   string
	// Need is the script's boundary with its fail bands, once the caller has replayed Model.
	Need proto.Boundary
}

// ListScripts returns the scripts that can need much more than the usual margin above the recorded run of model m.
// A small change can do that only with chunks, with batches, or with the free blocks that halving on the GPU leaves.
// otherGPU names the job's GPU model if that is not the measured H200.
func ListScripts(m *workloads.Model, q answer.Question, otherGPU string) (scripts []Script) {
	if m.Workload != workloads.ESMFold || q.ChunkSize == 0 && q.Batch == 1 && m.Params["convert"] != "gpu" {
		return nil
	}
	if q.Params["recycles"] == "" || q.Batch > 1 {
		m = onRealProteins(m, q, q.Batch > 1)
		scripts = append(scripts, Script{Model: m, Reason: sizing.RealProteins, Name: "a call of infer() on real proteins"})
	}
	if hasSmallWorkspace(otherGPU) {
		scripts = append(scripts, Script{Model: m.WithSmallWorkspace(), Reason: sizing.Workspaces, Name: "a GPU with a smaller cuBLAS workspace"})
	}
	return scripts
}

// ListBatchModels returns the memory models under which padded batches of real proteins must fit.
// otherGPU names the job's GPU model if that is not the measured H200.
func ListBatchModels(m *workloads.Model, q answer.Question, otherGPU string) []*workloads.Model {
	if m = onRealProteins(m, q, true); hasSmallWorkspace(otherGPU) {
		return []*workloads.Model{m, m.WithSmallWorkspace()}
	}
	return []*workloads.Model{m}
}

// onRealProteins returns the model of a call of infer(), which recycles more often than the recorded run unless
// the question sets the number of recycles.
func onRealProteins(m *workloads.Model, q answer.Question, padded bool) *workloads.Model {
	if q.Params["recycles"] == "" {
		m = m.WithDefaultRecycles()
	}
	if padded {
		m = m.WithPadding()
	}
	return m
}

// hasSmallWorkspace reports whether PyTorch may give cuBLAS a smaller workspace on the named GPU than on the H200.
// All Hopper GPUs get the same workspace.
func hasSmallWorkspace(gpu string) bool {
	family, _, _ := strings.Cut(gpu, " ")
	return gpu != "" && !slices.Contains([]string{"H100", "H200", "H800", "H20", "GH200"}, family)
}

// RoomBelowBand returns how wide a range of passing caps must be for a cap to be placed in it, below a fail band.
// The range must hold the margins that are added to the boundary later.
func RoomBelowBand(boundary proto.Bytes) proto.Bytes { return boundary/25 + 4*sizing.Addresses.Fixed() }

// FindSharedNeed returns the lowest cap, at or above a boundary, from which all scripts fit for at least room more bytes.
// It also returns the script that raised that cap, and the next fail band above it, if there is one.
func FindSharedNeed(scripts []Script, boundary, room proto.Bytes) (need proto.Bytes, by Script, above *proto.Band) {
	type failure struct {
		proto.Band
		script Script
	}
	var failures []failure
	for _, s := range scripts {
		for _, band := range append([]proto.Band{{To: s.Need.LowestPass - proto.DefaultStep}}, s.Need.FailBands...) {
			failures = append(failures, failure{band, s})
		}
	}
	slices.SortStableFunc(failures, func(a, b failure) int { return cmp.Compare(a.From, b.From) })
	need = boundary
	for _, f := range failures {
		switch {
		case f.From > need+room:
			return need, by, &f.Band
		case f.To >= need+sizing.Addresses.Fixed():
			need, by = f.To+proto.DefaultStep, f.script
		}
	}
	return need, by, nil
}
