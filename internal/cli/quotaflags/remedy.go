package quotaflags

import (
	"context"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/builtin"
	"github.com/oomfleet/oomfleet/proto"
)

// AddBuiltInRemedy gives a fleet's answer a remedy from the built-in data, if it has none
// that fits: a fleet knows only the settings that it has swept.
func (f *Question) AddBuiltInRemedy(ctx context.Context, in *Inputs, r *api.Recommendation) {
	slow := in.Lengths != nil && !r.OverCard() // not worth seconds of replay
	if r.Carried || f.Origin != "" || r.Advice.Loading == nil || r.Advice.HasFittingRemedy() || slow {
		return
	}
	client, err := builtin.Client()
	if err != nil {
		return
	}
	values, flags := f.Values(), " --server none"
	values.Set("advice", "true")
	if f.CardMemory == "" && r.CardTotal > 0 {
		memory := fmt.Sprintf("%dMiB", r.CardTotal/proto.MiB)
		values.Set("card_memory", memory)
		flags += " --card-memory " + memory
	}
	other, err := in.Ask(client, ctx, values)
	sameJob := err == nil && other.Advice.Loading != nil && *other.Advice.Loading == *r.Advice.Loading && other.Params["model"] == r.Params["model"]
	if !sameJob || !other.Advice.HasFittingRemedy() {
		return
	}
	r.Advice.Remedies = other.Advice.Remedies[:1]
	remedy := &r.Advice.Remedies[0]
	remedy.Estimated = true
	remedy.Change += " (from the built-in data)"
	remedy.Flags += flags
}
