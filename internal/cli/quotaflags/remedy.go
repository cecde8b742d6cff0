package quotaflags

import (
	"context"
	"fmt"
	"net/url"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/builtin"
	"github.com/oomfleet/oomfleet/proto"
)

// AddBuiltInRemedy gives a fleet's answer a remedy from the built-in data, if it has none
// that fits: a fleet knows only the settings that it has swept.
func (f *Question) AddBuiltInRemedy(ctx context.Context, in *Inputs, r *api.Recommendation) {
	slow := in.Lengths != nil && !r.OverCard() // not worth seconds of replay
	if !f.lacksRemedy(*r) || slow {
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
	if err == nil {
		borrowRemedy(r, other, flags)
	}
}

// AddBuiltInLargest is AddBuiltInRemedy for the largest length or batch size, which was
// asked for with these parameters.
func (f *Question) AddBuiltInLargest(ctx context.Context, values url.Values, call Call[api.Largest], r *api.Largest) {
	if !f.lacksRemedy(r.At) {
		return
	}
	client, err := builtin.Client()
	if err != nil {
		return
	}
	other, err := call(client, ctx, values)
	if err == nil && other.Quota == r.Quota && len(other.At.Advice.Remedies) > 0 && other.At.Advice.Remedies[0].Value > r.Value {
		borrowRemedy(&r.At, other.At, " --server none")
	}
}

// lacksRemedy reports whether a fleet answered for a built-in workload without a remedy that fits.
func (f *Question) lacksRemedy(r api.Recommendation) bool {
	return !r.Carried && f.Origin == "" && r.Advice.Loading != nil && !r.Advice.HasFittingRemedy()
}

// borrowRemedy gives r the first remedy of a built-in answer, if that is for the same job.
func borrowRemedy(r *api.Recommendation, other api.Recommendation, flags string) {
	sameJob := other.Advice.Loading != nil && *other.Advice.Loading == *r.Advice.Loading && other.Params["model"] == r.Params["model"]
	if !sameJob || !other.Advice.HasFittingRemedy() {
		return
	}
	r.Advice.Remedies = other.Advice.Remedies[:1]
	remedy := &r.Advice.Remedies[0]
	remedy.Estimated = true
	remedy.Change += " (from the built-in data)"
	remedy.Flags += flags
}
