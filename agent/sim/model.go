package sim

import (
	"maps"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
)

// openModel returns the built-in memory model of a request's workload.
func openModel(req runner.Request) (*workloads.Model, error) {
	if workloads.Defaults(req.Workload.Name) == nil {
		return nil, unsupported("workload %s was not recorded: simulated agents run only %s and %s", req.Workload.Name, workloads.ESMFold, workloads.ESMFold2)
	}
	m, err := workloads.Open(req.Workload.Name, req.Workload.Params)
	if err != nil {
		return nil, unsupported("this cell needs a real GPU: %v", err)
	}
	return m, nil
}

// findRun returns what the embedded recordings say of a cell, or else what the built-in
// memory model does.
func findRun(m *workloads.Model, req runner.Request) (recording, error) {
	if maps.Equal(m.Params, workloads.Defaults(workloads.ESMFold)) {
		if r, found, err := runOf(req.SeqLen, req.Batch, req.ChunkSize); found || err != nil {
			r.loaded = loadEvents
			return r, err
		}
	}
	meta, err := loadMeta(640, 1, 0)
	if err != nil {
		return recording{}, err
	}
	meta.Weights = m.Weights()
	r := recording{outside: outsideOfAny, meta: meta}
	if m.Workload == workloads.ESMFold2 {
		r.outside = m.Outside()
	}
	if r.events, err = m.WithEveryChunk().Family().Trace(req.SeqLen, req.Batch, req.ChunkSize); err != nil {
		return recording{}, err
	}
	for ops := m.LoadOps(); ops > 0; r.loaded++ {
		if action := r.events[r.loaded].Action; action == allocator.Alloc || action == allocator.FreeCompleted {
			ops--
		}
	}
	return r, nil
}

func listDtypes(m *workloads.Model) map[string]string {
	if m.Workload == workloads.ESMFold2 {
		return map[string]string{"esmc": m.Params["dtype"]}
	}
	return map[string]string{"esm": m.Params["stem"], "trunk": m.Params["trunk"]}
}
