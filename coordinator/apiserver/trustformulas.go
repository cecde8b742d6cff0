package apiserver

import (
	"context"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
	"github.com/oomfleet/oomfleet/proto"
)

// collectForPolicy is collectFormulas. For production, it leaves out the peaks and prefers measured formulas, unless
// the request says otherwise. Other origins then count only if they are all there is, so that the refusal can name
// them.
func (d *adviser) collectForPolicy(ctx context.Context, in *coefficientsRequest) (foundFormulas, error) {
	if !policyOf(ctx).Production {
		return d.collectFormulas(ctx, in)
	}
	limits := *in
	if len(limits.Target) == 0 {
		limits.Target = []string{proto.TargetCap, proto.TargetReserve}
	}
	if limits.Origin == "" {
		measured := limits
		measured.Origin = string(proto.OriginMeasured)
		found, err := d.collectFormulas(ctx, &measured)
		if err == nil && len(found.Coefficients) > 0 {
			return found, nil
		}
	}
	found, err := d.collectFormulas(ctx, &limits)
	if err == nil && len(found.Coefficients) == 0 {
		err = d.refuseOtherOrigins(ctx, in)
	}
	return found, err
}

// refuseOtherOrigins is for a request that has found no formula. It fails if the job has some, but no measured one,
// because another target or size would then be refused too.
func (d *adviser) refuseOtherOrigins(ctx context.Context, in *coefficientsRequest) error {
	wider := *in
	wider.Target = nil
	wider.SeqLen = 0
	wider.Batch = 0
	found, err := d.collectFormulas(ctx, &wider)
	if err != nil {
		return err
	}
	if refusal := trust.CheckOriginsForProduction(found.Coefficients); refusal != nil {
		return api.ProblemOfDistrust(refusal)
	}
	return nil
}
