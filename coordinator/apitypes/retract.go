package apitypes

import "github.com/oomfleet/oomfleet/proto"

// RetractRequest names what an operator takes back: results of a sweep, a whole sweep, or imports.
type RetractRequest struct {
	Sweep   proto.MatrixID `json:"sweep,omitempty" doc:"the sweep to remove, or whose cells are retracted"`
	Cells   []proto.CellID `json:"cells,omitempty" doc:"cells of the sweep whose results are wrong"`
	Remove  bool           `json:"remove,omitempty" doc:"remove the sweep, and the cells that no other sweep has"`
	Imports []FormulaGroup `json:"imports,omitempty" doc:"groups whose newest import is wrong"`
	DryRun  bool           `json:"dry_run,omitempty" doc:"only say what would change"`
	Seen    uint64         `json:"seen_index,omitempty" doc:"the index of a dry run's answer; the request is refused if what it names has changed since"`
}

// FormulaGroup names one set of coefficients.
type FormulaGroup struct {
	Group     proto.Group     `json:"group"`
	QuotaKind proto.QuotaKind `json:"quota_kind"`
}

// Retraction says what a RetractRequest changes.
type Retraction struct {
	DryRun bool             `json:"dry_run"`
	Sweeps []proto.MatrixID `json:"removed_sweeps" doc:"the sweeps that are removed"`
	// The cells are counted by what becomes of them.
	Lost      int            `json:"cells_lost" doc:"cells that no longer have a result"`
	Reverted  int            `json:"cells_reverted" doc:"cells that get their previous result back"`
	Rerun     int            `json:"cells_rerun" doc:"cells that were only predicted from a retracted recording, and run again"`
	Kept      int            `json:"recordings_kept,omitempty" doc:"recordings of removed sweeps that stay, because other sweeps use them"`
	Refitted  []FormulaGroup `json:"refitted" doc:"groups whose formulas are fitted again"`
	Restored  []FormulaGroup `json:"restored" doc:"groups that get their previous import back, as a new revision"`
	Withdrawn []FormulaGroup `json:"withdrawn" doc:"groups whose formulas are no longer served, except by revision or as_of"`
	Traces    int            `json:"unused_objects" doc:"traces and memory models that trace gc can then delete"`
	StillUsed []string       `json:"drivers_in_use" doc:"drivers of withdrawn formulas that a remembered GPU of that model still has"`
	Preview   *Preview       `json:"preview,omitempty" doc:"how the amounts and formulas would change before anything is run again; only in a dry run of a sweep or its cells"`
	Index     uint64         `json:"index"`
}
