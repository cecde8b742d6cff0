package esmfold

import (
	"cmp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// Script is a way of calling ESMFold that differs from the recorded run, and must fit under the same memory limit.
type Script struct {
	Model *workloads.Model
	// Reason is the safety margin that pays for this way of calling ESMFold, and Name describes it for people.
	Reason sizing.Rule
	Name   string
	// Need says under which memory limits the script fits. The caller fills it in after simulating Model.
	Need proto.Boundary
}

// ListScripts returns the ways of calling ESMFold that can need much more memory than the recorded run, beyond the
// usual safety margin. That happens only with chunking, with batches, or when .half() on the GPU leaves free blocks.
// otherGPU names the job's GPU model if that is not the measured H200.
func ListScripts(m *workloads.Model, q answer.Question, otherGPU string) (scripts []Script) {
	if m.Workload != workloads.ESMFold || q.ChunkSize == 0 && q.Batch == 1 && m.Params["convert"] != "gpu" {
		return nil
	}
	if q.Params["recycles"] == "" || q.Batch > 1 {
		m = onRealProteins(m, q, q.Batch > 1)
		scripts = append(scripts, Script{Model: m, Reason: sizing.OtherInputs, Name: "a call of infer() on real proteins"})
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

// onRealProteins adapts a memory model to a call of ESMFold's infer(), which runs more recycling iterations than the
// recorded run unless the user sets their number, and may pad its batch.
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

// RoomBelowBand returns how wide a range of working allocator limits must be before we recommend a limit inside it,
// although some higher limits fail. The range must have room for the safety margins that are added later.
func RoomBelowBand(boundary proto.Bytes) proto.Bytes { return boundary/25 + 4*sizing.Addresses.Fixed() }

// FindSharedNeed returns the lowest allocator limit, not below the boundary argument, at which every way of calling
// ESMFold fits and keeps fitting as the limit rises by room bytes. It also returns the script that raised the limit,
// and the next higher range of limits that fail, if any.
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
