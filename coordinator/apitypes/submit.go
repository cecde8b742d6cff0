package apitypes

import (
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
)

// ImportReply says what an import came to.
type ImportReply struct {
	Groups []ImportedGroup `json:"groups"`
	// Index is the raft index at which all of it holds.
	Index uint64 `json:"index"`
}

// ImportedGroup is one set of coefficients that was imported.
type ImportedGroup struct {
	Group     proto.Group     `json:"group"`
	QuotaKind proto.QuotaKind `json:"quota_kind"`
	Targets   []string        `json:"targets"`
	// Revision numbers the group's sets; Changed is false when the newest one
	// was the same already.
	Revision int  `json:"revision"`
	Changed  bool `json:"changed"`
}

// SubmitReply says what a submission came to.
type SubmitReply struct {
	Matrix proto.MatrixRef `json:"matrix"`
	// New cells were not known before, Known ones are in work, Settled ones
	// have their result already; together they are the matrix.
	New     int `json:"new"`
	Known   int `json:"known"`
	Settled int `json:"settled"`
	// Notices are remarks on the file; they stop nothing.
	Notices matrix.Problems `json:"notices,omitempty"`
	// Replaced is the sweep whose rollout policy this submission has ended. A notice says so too.
	Replaced proto.MatrixID `json:"replaced,omitempty" doc:"The sweep whose rollout policy this submission has ended."`
	// Origin, Runs and Last are set where outdated results are measured again without a matrix.
	Origin proto.Origin `json:"origin,omitempty" doc:"The origin of the outdated sweep that is measured again."`
	Runs   int          `json:"runs,omitempty" doc:"About how many runs the sweep takes, check runs included."`
	Last   bool         `json:"last,omitempty" doc:"No other sweep is out of date."`
	// Sweeps is set where a question is measured. Matrix is then the first of them, if there is any.
	Sweeps []proto.MatrixID `json:"sweeps,omitempty" doc:"The sweeps to wait for, where a question is measured."`
	// Index is the raft index at which all this holds.
	Index uint64 `json:"index"`
}
