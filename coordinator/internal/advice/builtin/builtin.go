// Package builtin owns what the program knows before there is a fleet: boundaries
// of ESMFold that real probes found on one NVIDIA H200.
// It builds a view of a registry from them, so that the same
// questions are answered in the same way. It measures nothing and mixes with no
// fleet's numbers: a fleet's registry is never filled from here.
//
// h200.json holds the cells and coefficients that `fleetctl matrix status --json`
// printed (docs/measured names the runs). Start reading at Open.
package builtin

import (
	_ "embed"
	"encoding/json"
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

//go:embed h200.json
var documents []byte

// document is the form of h200.json.
type document struct {
	CardTotal    proto.Bytes          `json:"card_total_bytes"`
	Cells        []proto.CellReport   `json:"cells"`
	Coefficients []proto.Coefficients `json:"coefficients"`
}

// Open gives the view of what was measured.
func Open() (registry.View, error) {
	view := registry.View{
		Coefficients: map[registry.GroupKey]*registry.CoefficientSet{}, Programs: map[registry.FamilyKey]*registry.Program{}}
	var d document
	if err := json.Unmarshal(documents, &d); err != nil {
		return view, fmt.Errorf("read the built-in measurements: %w", err)
	}
	for _, c := range d.Cells {
		view.Records = view.Records.With(recordOf(c, d.CardTotal))
	}
	for _, c := range d.Coefficients {
		key := registry.KeyOf(c)
		if view.Coefficients[key] == nil {
			view.Coefficients[key] = &registry.CoefficientSet{Key: key, Revision: 1}
		}
		view.Coefficients[key].Models = append(view.Coefficients[key].Models, c)
	}
	return view, nil
}

// recordOf is a cell's record as a registry holds it. What certified it were a pass
// at the boundary and a fail one step below.
func recordOf(c proto.CellReport, total proto.Bytes) *registry.Record {
	cell := proto.Cell{Workload: c.Workload, GPU: c.GPU, Driver: c.Driver, SeqLen: c.SeqLen, Batch: c.Batch, ChunkSize: c.ChunkSize,
		Env: c.Env, QuotaKind: c.QuotaKind, Step: proto.DefaultStep}
	r := &registry.Record{Key: registry.Key{Origin: c.Origin, Cell: cell.ID()}, Cell: cell,
		Settled: &registry.Settlement{State: c.State, Reason: c.Reason, Boundary: c.Boundary, Revision: 1}}
	for _, m := range c.Recordings {
		r.Runs = append(r.Runs, registry.Run{Kind: proto.TaskRecord, Outcome: proto.OutcomePass, Stack: *c.Stack, Card: proto.Card{Total: total},
			Meters: proto.Meters{PeakAllocated: &m.PeakAllocated, PeakReserved: &m.PeakReserved, ProcessPeak: &m.ProcessPeak, Context: &m.Context, Weights: &m.Weights}})
	}
	probe := func(quota proto.Bytes, outcome proto.Outcome) {
		r.Runs = append(r.Runs, registry.Run{Kind: proto.TaskProbe, Quota: quota, Outcome: outcome, Stack: *c.Stack, Card: proto.Card{Total: total}})
	}
	if c.State == proto.CellCertified {
		probe(c.Boundary.Boundary, proto.OutcomePass)
		probe(c.Boundary.Boundary-cell.Step, proto.OutcomeOOMQuota)
	}
	return r
}
