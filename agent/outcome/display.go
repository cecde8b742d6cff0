package outcome

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	// spillMargin is how much of the card a run must leave free under Windows' driver. That driver does not tell when
	// it moves memory to the host, and may begin before the card is full. The amount was chosen, not measured.
	spillMargin = 512 * proto.MiB
	// triesForRoom is how many runs may lack room on a workstation before their cell is given up. The second may
	// find a window closed, or go to a card without a display.
	triesForRoom = 2
)

// outside returns what the run is known to have held outside the allocator, or 0.
func (run Run) outside() proto.Bytes {
	m := run.Evidence.Meters
	measured, _ := m.OutsideAllocator()
	return max(measured, orZero(m.Context), m.BaselineContext)
}

// hadRoomForCap reports whether the card had room for all of an allocator quota at every moment of the run.
// Other processes then cannot have changed what the allocator did.
func (run Run) hadRoomForCap() bool {
	free := run.Evidence.Meters.DeviceFreeBefore
	if run.Task.Cell.QuotaKind != proto.QuotaAllocator || run.Task.Quota == 0 || free == nil {
		return false
	}
	return *free-run.Evidence.NeighbourMoved >= run.Task.Quota+cmp.Or(run.outside(), MaxContext)
}

// mayBeRefusedForOthers reports whether other processes can have caused a refusal.
func (run Run) mayBeRefusedForOthers(r Reading) bool {
	if r.exceedsCard() {
		return false
	}
	// Other processes may also have come and gone unseen, so the message has to agree.
	hadRoomForRequest := r.Free == nil || *r.Free >= orZero(r.Tried)
	isAllocators := r.Tried != nil || r.Kind == KindAtCap
	return !isAllocators || !hadRoomForRequest || !run.hadRoomForCap()
}

// blameDisplay replaces the judgement of a run that other processes left no room, if those were a desktop.
// A desktop stays, so more runs would end alike, unless it took the room only for a moment.
func (run Run) blameDisplay(result proto.Outcome, why string) (proto.Outcome, string) {
	isAllocatorCell := run.Task.Cell.QuotaKind == proto.QuotaAllocator
	if result != proto.OutcomeCrowded || run.Room.Display == 0 || !isAllocatorCell {
		return result, why
	}
	need := orZero(run.Evidence.Meters.PeakReserved)
	if r, _ := run.read(); r.Reserved != nil {
		need = *r.Reserved + orZero(r.Tried)
	}
	need += run.outside()
	hasRoomAgain := need <= run.Room.Free
	if hasRoomAgain && run.Evidence.NeighbourMoved > neighbourMargin {
		return result, why
	}
	return run.lacksRoom(fmt.Sprintf("out of memory beside a display that takes %s: "+
		"the job needs %s or more, and %s were free; "+
		"close programs or use a card without a display, and run matrix submit --again",
		wholeMiB(run.Room.Display), wholeMiB(need), wholeMiB(run.Room.Free)))
}

// mayHaveSpilled reports whether a part of the run may have been in the host's memory.
func (run Run) mayHaveSpilled() bool {
	m := run.Evidence.Meters
	if run.Room.Spills {
		left := run.Room.Free - orZero(m.PeakReserved) - run.outside()
		return min(run.Room.LeastFree, left) < spillMargin
	}
	// Whatever the driver is, a run cannot have had more of the card than was free. Of the memory outside the
	// allocator, only the context is surely there at the allocator's peak.
	held := orZero(m.PeakReserved) + cmp.Or(orZero(m.Context), m.BaselineContext)
	isMeasured := run.Room.Free > 0 && run.Task.Cell.QuotaKind == proto.QuotaAllocator
	return isMeasured && held > run.Room.Free+run.Evidence.NeighbourMoved+2*slack
}

// classifySpill judges a run that ended well, but perhaps only with the host's memory.
func (run Run) classifySpill() (proto.Outcome, string) {
	m := run.Evidence.Meters
	tensors := orZero(m.PeakAllocated)
	total := orZero(m.DeviceTotal)
	if total > 0 && tensors > total {
		return proto.OutcomeOOMDevice, fmt.Sprintf("its tensors took %s on a card with %s, and the driver moved "+
			"the rest to the host", wholeMiB(tensors), wholeMiB(total))
	}
	took := orZero(m.PeakReserved) + run.outside()
	if run.Room.Free-took >= spillMargin {
		return proto.OutcomeCrowded, fmt.Sprintf("for a moment only %s of the card were free, "+
			"so the driver may have moved a part of the run to the host", wholeMiB(run.Room.LeastFree))
	}
	amounts := fmt.Sprintf("it took %s and must leave %s, and %s were free",
		wholeMiB(took), wholeMiB(spillMargin), wholeMiB(run.Room.Free))
	if run.Room.Display > 0 {
		amounts += " beside a display that takes " + wholeMiB(run.Room.Display)
	}
	return run.lacksRoom(fmt.Sprintf("the run filled the card, so it may not have fitted: %s; %s", amounts, spills))
}

// lacksRoom is the outcome of a run for which this machine has too little room, though its card may have enough.
func (run Run) lacksRoom(why string) (proto.Outcome, string) {
	if run.Task.Attempt < triesForRoom {
		return proto.OutcomeCrowded, why
	}
	return proto.OutcomeUnsupported, why
}

func wholeMiB(b proto.Bytes) string { return fmt.Sprintf("%d MiB", b/proto.MiB) }
