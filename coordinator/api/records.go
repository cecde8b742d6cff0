package api

import (
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// CellRun is one run of a cell, with or without a trace.
type CellRun struct {
	Quota    proto.Bytes     `json:"quota_bytes" doc:"The quota of a test run; 0 for a recording, which has none."`
	Outcome  proto.Outcome   `json:"outcome"`
	Why      string          `json:"why,omitempty" doc:"What the agent says about the outcome."`
	Agent    proto.AgentID   `json:"agent" doc:"The agent that ran it."`
	Finished time.Time       `json:"finished" doc:"When its result was stored."`
	Seconds  float64         `json:"seconds" doc:"How long it took."`
	Trace    *proto.TraceRef `json:"trace,omitempty"`
}

// CoefficientRevision is one committed set of coefficients.
type CoefficientRevision struct {
	Origin    proto.Origin    `json:"origin"`
	QuotaKind proto.QuotaKind `json:"quota_kind"`
	Group     proto.Group     `json:"group"`
	// Revision counts the group's sets from 1; Newest is whether it is the one
	// that answers come from.
	Revision     int                  `json:"revision"`
	Newest       bool                 `json:"newest"`
	Retracted    bool                 `json:"retracted,omitempty" doc:"Whether an operator withdrew this revision. It can still be pinned."`
	AllDrivers   bool                 `json:"all_drivers,omitempty" doc:"Whether this is a revision of the formula for driver=all."`
	AllVersions  bool                 `json:"all_versions,omitempty" doc:"Whether this is a revision of the formula for the versions of the job that the agents run."`
	Why          string               `json:"why" doc:"Why this revision was made."`
	Index        uint64               `json:"index"`
	Fitted       time.Time            `json:"fitted"`
	Evidence     []proto.TaskID       `json:"evidence"`
	Coefficients []proto.Coefficients `json:"coefficients"`
}

// CoefficientHistory is the answer of the coefficients' history: oldest first
// within a group.
type CoefficientHistory struct {
	History []CoefficientRevision `json:"history"`
	Position
}

// BoundaryEntry is a cell that has settled.
type BoundaryEntry struct {
	proto.CellReport
	// Revision counts the cell's settlements from 1, Index is the log's.
	Revision int    `json:"revision"`
	Index    uint64 `json:"index"`
}

// BoundaryList is the answer of the boundaries.
type BoundaryList struct {
	Boundaries []BoundaryEntry `json:"boundaries"`
	Position
}

// BoundaryHistory is all that one cell was settled as, oldest first.
type BoundaryHistory struct {
	Cell    proto.CellID          `json:"cell"`
	Origin  proto.Origin          `json:"origin"`
	History []registry.Settlement `json:"history"`
	Runs    []CellRun             `json:"runs" doc:"The runs of the cell's measurement, oldest first."`
	Sources []proto.Digest        `json:"sources" doc:"The traces behind its prediction: the one that was replayed, or those of the job's memory model."` //nolint:lll // a tag cannot be broken
	Position
}

// ProgramList is the answer of the programs: references into the trace store.
type ProgramList struct {
	Programs []registry.Program `json:"programs"`
	Position
}
