package child

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/agent/internal/desktop"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/proto"
)

// baselineTries is how often the context is measured if other programs keep changing what the driver tells of it.
const baselineTries = 8

// Baseline makes a run that only starts CUDA, and returns what it found. Beside another job it returns
// probe.ErrCardInUse. With Config.Shared the caller, who watches the card all the time, decides what is a job.
func (p *Prober) Baseline(ctx context.Context) (proto.Baseline, error) {
	if p.cfg.Meter != nil && p.shared == nil {
		sample, err := p.cfg.Meter.Sample()
		if err != nil && sample.Total == 0 { // without a list of processes, the used memory still tells
			return proto.Baseline{}, err
		}
		if err := checkCardIsFree(sample, p.utilization()); err != nil {
			return proto.Baseline{}, err
		}
	}
	found, err := p.measureBaseline(ctx)
	if err == nil {
		p.knownContext.Store(int64(found.Context))
	}
	return found, err
}

// measureBaseline takes the first undisturbed run, or two that agree if a desktop may have changed their sizes.
func (p *Prober) measureBaseline(ctx context.Context) (proto.Baseline, error) {
	known := func(meter *proto.Bytes) proto.Bytes { return max(0, *cmp.Or(meter, new(proto.Bytes))) }
	var contexts []proto.Bytes
	var moved proto.Bytes
	for range baselineTries {
		seen, err := p.observe(ctx, p.ownTask(runner.WorkloadBaseline))
		e := seen.Evidence
		switch {
		case err != nil:
			return proto.Baseline{}, err
		case e.Phase != "done" || e.Exception != "":
			return proto.Baseline{}, errors.New(failing(e))
		case e.Meters.Context == nil && e.NeighbourMoved > sizeNoise:
			moved = max(moved, e.NeighbourMoved)
			continue
		}
		found := proto.Baseline{Context: known(e.Meters.Context), Usable: known(e.Meters.DeviceTotal)}
		agrees := func(other proto.Bytes) bool { return max(found.Context-other, other-found.Context) <= sizeNoise }
		if !seen.mayIncludeOthers() || slices.ContainsFunc(contexts, agrees) {
			return found, nil
		}
		contexts = append(contexts, found.Context)
		moved = max(moved, slices.Max(contexts)-slices.Min(contexts))
	}
	return proto.Baseline{}, fmt.Errorf("the memory of other processes changed by %s meanwhile", moved.InUnits())
}

// utilization returns the card's, in percent, or 0 if the meter does not tell.
func (p *Prober) utilization() int {
	meter, ok := p.cfg.Meter.(*timeoutMeter)
	if !ok {
		return 0
	}
	return meter.utilization()
}

// checkCardIsFree returns probe.ErrCardInUse unless a card is empty, or has only a quiet desktop.
func checkCardIsFree(sample probe.Sample, utilization int) error {
	others := othersIn(sample, nil)
	allowed := unlistedAllowance(sample)
	if utilization >= desktop.BusyUtilization {
		allowed = unlistedNoise
	}
	switch {
	case len(others.Jobs) > 0:
		return fmt.Errorf("%w: %s", probe.ErrCardInUse, probe.DescribeJobs(others.Jobs))
	case others.Unlisted > allowed:
		return fmt.Errorf("%w: processes that the driver does not list hold %s",
			probe.ErrCardInUse, others.Unlisted.InUnits())
	}
	return nil
}
