package outcome

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// classifyRefusal judges an out-of-memory, in an undisturbed run, by the quota
// that the run was under.
func (run Run) classifyRefusal(r Reading, text string) (proto.Outcome, string) {
	if r.Kind == KindOOM && r.Says != "" { // another allocator's, whose numbers say nothing of PyTorch's
		r.Kind = KindNoSize
	}
	switch r.Kind {
	case KindNoSize, KindNCCL, KindXLA, KindTF:
		return proto.OutcomeOOMOutside, "out of memory outside the caching allocator (another run will check this): " + text
	case KindMaybe:
		return proto.OutcomeOOMOutside, "this error may be caused by running out of memory (another run will check this): " + text
	case KindHostSpill:
		return proto.OutcomeAgentFault, "more was allocated than the card has; " + spills
	}
	if why := run.foreignCap(r); why != "" {
		if strings.Contains(run.allocConf(), "per_process_memory_fraction") {
			return proto.OutcomeBadCell, why + "; the cell's environment sets a cap of its own"
		}
		if run.isCommand() {
			return proto.OutcomeBadCell, why + "; the command sets a cap of its own"
		}
		return proto.OutcomeAgentFault, why + "; check what else limits PyTorch's memory on this agent"
	}
	switch {
	case run.Task.Quota == 0:
		return run.uncapped(r)
	case run.Task.Cell.QuotaKind == proto.QuotaAllocator:
		return run.underAllocatorQuota(r)
	case run.Task.Cell.QuotaKind == proto.QuotaProcess:
		return run.underProcessQuota(r)
	}
	return run.underDeviceQuota(r)
}

// classifyCaught judges a command that went on after a refusal. That is no pass: scripts
// skip the input that was too large and end with 0, and nobody sees their output.
func (run Run) classifyCaught() (proto.Outcome, string) {
	const why = "the command caught an out-of-memory error, and may have skipped work"
	e, quota := run.Evidence, run.Task.Quota
	free := e.Meters.DeviceFreeBefore
	cardRefuses := quota == 0 || run.Task.Cell.QuotaKind != proto.QuotaDevice && free != nil && *free < quota+MaxContext
	switch {
	case run.hadRoomForCap():
		return proto.OutcomeOOMQuota, why
	case e.NeighbourMoved > neighbourMargin || e.Neighbours > 0 && cardRefuses:
		return proto.OutcomeCrowded, why + "; other processes share the card"
	case quota > 0 && run.Task.Cell.QuotaKind == proto.QuotaAllocator:
		return proto.OutcomeOOMQuota, why
	}
	return proto.OutcomeOOMDevice, why
}

// foreignCap says whether a cap that is not the run's own quota refused it.
func (run Run) foreignCap(r Reading) string {
	switch {
	case r.Kind != KindAtCap:
		return ""
	case run.Task.Quota == 0 || run.Task.Cell.QuotaKind != proto.QuotaAllocator:
		return "out of memory under a cap that the fleet did not set: " + run.numbers(r)
	case r.Allowed == nil:
		return ""
	}
	// The text has two decimals of a GiB; anything near is ours.
	if difference := *r.Allowed - run.Task.Quota; difference > slack || difference < -slack {
		return fmt.Sprintf("out of memory under a cap of %s, but the quota was %s", r.Allowed.InUnits(), run.Task.Quota.InUnits())
	}
	return ""
}

// uncapped judges a run without a quota: only the card itself can refuse.
func (run Run) uncapped(r Reading) (proto.Outcome, string) {
	if r.Kind == KindOtherTenant || run.shared(r) {
		return proto.OutcomeCrowded, "out of memory on a GPU that other processes share: " + run.numbers(r)
	}
	if r.Kind == KindFreeExceedsTried || r.Kind == KindUnaccounted {
		return unexplained(run, r)
	}
	return proto.OutcomeOOMDevice, "out of memory with the whole GPU available: " + run.numbers(r)
}

// underAllocatorQuota judges a refusal under PyTorch's own cap. Old versions do
// not print the cap, so its arithmetic is done where the text does not tell.
func (run Run) underAllocatorQuota(r Reading) (proto.Outcome, string) {
	cardHadRoom := r.Free == nil || r.Tried == nil || *r.Free >= *r.Tried
	switch {
	case r.Kind == KindOtherTenant:
		return proto.OutcomeCrowded, "other processes filled the GPU before the quota was reached: " + run.numbers(r)
	case r.Kind == KindAtCap, cardHadRoom && !run.wellUnder(r, slack):
		return proto.OutcomeOOMQuota, "out of memory at the quota: " + run.numbers(r)
	case r.Kind == KindFreeExceedsTried:
		return unexplained(run, r)
	case run.shared(r):
		return proto.OutcomeCrowded, "the card was full before the quota was reached, and other processes hold memory on it: " + run.numbers(r)
	case r.Kind == KindUnaccounted:
		return unexplained(run, r)
	}
	return proto.OutcomeOOMDevice, "the card was full before the quota was reached: " + run.numbers(r)
}

// underProcessQuota judges a refusal under the limit of the driver's service.
// Free memory in the text may be the card's, so it tells nothing here.
func (run Run) underProcessQuota(r Reading) (proto.Outcome, string) {
	shared := r.Kind == KindOtherTenant || run.shared(r)
	full := r.Free != nil && r.Tried != nil && *r.Free < *r.Tried
	if shared && full && run.wellUnder(r, MaxContext) {
		return proto.OutcomeCrowded, "other processes filled the GPU before the quota was reached: " + run.numbers(r)
	}
	return proto.OutcomeOOMDevice, "the driver reported out of memory at the quota: " + run.numbers(r)
}

// underDeviceQuota judges a refusal on a card of which a ballast left so much
// free; the ballast is the other tenant that the text names.
func (run Run) underDeviceQuota(r Reading) (proto.Outcome, string) {
	if r.Kind == KindFreeExceedsTried {
		return unexplained(run, r)
	}
	return proto.OutcomeOOMDevice, "the driver reported out of memory at the quota: " + run.numbers(r)
}

func unexplained(run Run, r Reading) (proto.Outcome, string) {
	return proto.OutcomeOOMOutside, "out of memory although the reported sizes should fit (another run will check this): " + run.numbers(r)
}

// shared reports whether other processes held memory that may have made the
// difference. They did not where the request and what this process reserved are
// more than the card has.
func (run Run) shared(r Reading) bool {
	return !r.exceedsCard() && run.Evidence.Neighbours > 0
}

// exceedsCard reports whether the request and what the process had reserved are more than the whole card.
func (r Reading) exceedsCard() bool {
	return r.Total != nil && r.Reserved != nil && *r.Reserved+orZero(r.Tried) > *r.Total+slack
}

// wellUnder reports whether what was held and asked for stays below the quota
// by more than the slack. It is false where the sizes are not known.
func (run Run) wellUnder(r Reading, slack proto.Bytes) bool {
	held := cmp.Or(r.Reserved, r.Allocated, run.Evidence.Meters.PeakReserved)
	return held != nil && *held+orZero(r.Tried)+slack < run.Task.Quota
}

// numbers says what is known of a refusal.
func (run Run) numbers(r Reading) string {
	var parts []string
	add := func(label string, size *proto.Bytes) {
		if size != nil {
			parts = append(parts, label+" "+size.InUnits())
		}
	}
	add("tried to allocate", r.Tried)
	add("held", cmp.Or(r.Reserved, r.Allocated))
	add("allowed", r.Allowed)
	add("free on the card", r.Free)
	if run.Task.Quota > 0 {
		add(string(run.Task.Cell.QuotaKind)+" quota", &run.Task.Quota)
	}
	return cmp.Or(strings.Join(parts, ", "), "the error message gives no sizes")
}
