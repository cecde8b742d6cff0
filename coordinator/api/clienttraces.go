package api

import (
	"context"
	"net/http"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/proto"
)

// Collect is the body of a collection.
type Collect struct {
	// KeepSeconds is how old an object must be that the registry does not refer to.
	KeepSeconds int  `json:"keep_seconds" minimum:"86400" doc:"minimum age of the unused objects to delete; at least one day"`
	DryRun      bool `json:"dry_run,omitempty" doc:"only list what would be deleted"`
	Force       bool `json:"force,omitempty" doc:"proceed even if most objects would be deleted"`

	ForgetFleet string `json:"forget_fleet,omitempty" doc:"ids of other fleets that no longer use the store, with commas between them"`
}

// Collect removes stored objects that nothing refers to, or lists them.
func (c *Client) Collect(ctx context.Context, r Collect) (apitypes.Collection, error) {
	return ask[apitypes.Collection](ctx, c, http.MethodPost, protocol.CollectPath, r)
}

// TraceEntry is one recorded trace in a list: of a recording, or of a probe that
// did otherwise than was predicted. Two probes of one cell differ by their quota.
type TraceEntry struct {
	Ref    proto.TraceRef `json:"ref"`
	Cell   proto.Cell     `json:"cell"`
	CellID proto.CellID   `json:"cell_id"`
	Origin proto.Origin   `json:"origin"`
	Agent  proto.AgentID  `json:"agent"`
	// Task is the run's, Kind what it was for.
	Task proto.TaskID   `json:"task"`
	Kind proto.TaskKind `json:"task_kind"`
	// Quota is what the run was given, of the kind QuotaKind; 0 is none, as for
	// every recording.
	Quota     proto.Bytes     `json:"quota_bytes"`
	QuotaKind proto.QuotaKind `json:"quota_kind"`
	Outcome   proto.Outcome   `json:"outcome"`
}

// TraceList is the answer of the list of traces.
type TraceList struct {
	Traces []TraceEntry `json:"traces"`
	Position
}

// TraceURL is an address from which one trace file can be fetched.
type TraceURL struct {
	Digest proto.Digest `json:"digest" doc:"SHA-256 of the file; verify it after downloading"`
	// URL is good for everybody who has it: a secret until Expires.
	URL     string      `json:"url" doc:"presigned URL that works without a token: keep it out of logs"`
	Expires time.Time   `json:"expires"`
	Size    proto.Bytes `json:"size_bytes"`
}
