package joblog

import (
	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// ReadRefusal reads the out-of-memory that is the last of the allocator's events. They
// name no cap, so one is assumed where the card had room for the request's segment.
func ReadRefusal(events []allocator.Event) outcome.Reading {
	if len(events) == 0 || events[len(events)-1].Action != allocator.OOM {
		return outcome.Reading{Kind: outcome.KindNotOOM}
	}
	var reserved proto.Bytes
	for _, e := range events {
		reserved += proto.Bytes(e.ReservedChange())
	}
	last := events[len(events)-1]
	r := outcome.Reading{Kind: outcome.KindOOM, Tried: new(proto.Bytes(last.Size)), Free: new(proto.Bytes(last.Addr)),
		Reserved: &reserved}
	if *r.Free >= *r.Tried+r.UnusableFree() {
		r.Kind = outcome.KindAtCap
	}
	return r
}
