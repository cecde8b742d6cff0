package api

import (
	"context"
	"net/http"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
)

// Heal is the body of a request to record missing traces again.
type Heal struct {
	DryRun bool `json:"dry_run,omitempty" doc:"only list what is missing"`
	// NewStore is for a folder, which looks the same while it is not mounted.
	NewStore bool `json:"new_store,omitempty" doc:"make the trace store's folder anew if it is missing or empty; needs an admin"`
}

// Retract takes results or imports back, or removes a sweep.
func (c *Client) Retract(ctx context.Context, r apitypes.RetractRequest) (apitypes.Retraction, error) {
	return ask[apitypes.Retraction](ctx, c, http.MethodPost, "/v1/retract", r)
}

// Heal lists the traces that the store has lost, and records them again.
func (c *Client) Heal(ctx context.Context, r Heal) (apitypes.Healing, error) {
	return ask[apitypes.Healing](ctx, c, http.MethodPost, "/v1/traces/heal", r)
}
