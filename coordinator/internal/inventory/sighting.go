package inventory

import (
	"cmp"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// baselineNoise is by how much a new baseline must differ from the stored one to replace it. Daily measurements would
// otherwise write to the raft log, and make new revisions of formulas.
const baselineNoise = tolerance / 2

// observer turns what agents announce into entries of the inventory.
type observer struct {
	gpus     map[proto.AgentID]*registry.GPU
	verdicts func() Verdicts
}

func newObserver(v registry.View) observer {
	return observer{
		gpus:     v.Inventory.GPUs,
		verdicts: sync.OnceValue(func() Verdicts { return Judge(v) }),
	}
}

// signOff returns the entry of an agent that has ended in good order.
func (o observer) signOff(a proto.AgentInfo) registry.Sighting {
	s := o.sight(a, false, time.UnixMilli(a.SeenUnixMS).UTC())
	s.Stopped = a.MeantToRun
	return s
}

// sight returns an agent's entry, with what the inventory remembers of its GPU.
func (o observer) sight(a proto.AgentInfo, online bool, at time.Time) registry.Sighting {
	s := registry.Sighting{
		ID:     a.ID,
		Origin: a.Origin,
		Host:   a.Host,
		Stack:  a.Stack,
		Card:   a.Card,
		Online: online,
		Seen:   at,
	}
	s.Announced = a.Baseline.Context > 0
	known := o.gpus[a.ID]
	if known == nil || known.Stack.GPU != s.Stack.GPU {
		s.FirstSeen = at
		return withBaseline(s, a.Baseline)
	}
	s = withBaseline(withPast(s, known.Sighting), a.Baseline)
	if hasOtherVersions(s, known.Sighting) {
		s.From = known.Stack
		s.Differed = o.verdicts()[a.ID].lastingDifference()
	} else if outdatesCheck(s, known) {
		s.Differed = cmp.Or(o.verdicts()[a.ID].boundaryDifference(), s.Differed)
	}
	return s
}

// outdatesCheck reports whether a new entry ends the validity of the check that a GPU's verdict rests on.
func outdatesCheck(s registry.Sighting, known *registry.GPU) bool {
	changed := *known
	changed.Sighting = s
	return known.Readings() != nil && changed.Readings() == nil
}

func hasOtherVersions(s, earlier registry.Sighting) bool {
	return s.Stack.Driver != earlier.Stack.Driver || s.Stack.Torch != earlier.Stack.Torch
}

// withPast adds to a new entry what is still true of the GPU's earlier one.
func withPast(s, earlier registry.Sighting) registry.Sighting {
	s.Baseline = earlier.Baseline
	s.From = earlier.From
	s.Differed = earlier.Differed
	s.FirstSeen = earlier.FirstSeen
	s.Standing = earlier.Standing
	s.WasNormal = earlier.WasNormal

	upgraded := hasOtherVersions(s, earlier)
	otherCard := s.Card != earlier.Card
	cameBack := s.Online && !earlier.Online
	lostItsBaseline := earlier.Announced && !s.Announced // as when it restarts before the leader has missed it
	restarted := cameBack || lostItsBaseline
	mayHaveChanged := upgraded || otherCard || restarted
	s.Stale = s.Baseline.Context > 0 && (earlier.Stale || mayHaveChanged)
	s.Inherited = s.Stale && (earlier.Inherited || upgraded)
	if otherCard {
		s.Baseline.Usable = 0
		s.Differed = proto.GPUDifference{}
	}
	if upgraded || otherCard {
		return asChanged(s)
	}
	return s
}

// withBaseline adds a newly measured baseline to an entry.
func withBaseline(s registry.Sighting, measured proto.Baseline) registry.Sighting {
	earlier := s.Baseline
	s.Baseline.Context = updateAmount(earlier.Context, measured.Context)
	s.Baseline.Usable = updateAmount(earlier.Usable, measured.Usable)
	if measured.Context > 0 {
		s.Stale = false
		s.Inherited = false
	}
	contextShrank := disagree(measured.Context, earlier.Context) && measured.Context < earlier.Context
	mayBeRepaired := contextShrank || disagree(measured.Usable, earlier.Usable)
	if mayBeRepaired {
		s.Differed = proto.GPUDifference{}
	}
	switch earlier {
	case s.Baseline:
		return s
	case proto.Baseline{}:
		return asFirstMeasured(s)
	}
	return asChanged(s)
}

// updateAmount returns the measured amount, unless there is none or it is as good as the stored one.
func updateAmount(stored, measured proto.Bytes) proto.Bytes {
	if measured > 0 && abs(measured-stored) > baselineNoise {
		return measured
	}
	return stored
}

// lastingDifference returns a way in which a GPU differs that a new driver would not mend, or the zero value.
func (m *Verdict) lastingDifference() proto.GPUDifference {
	for _, f := range m.findings {
		if (f.outvoted || f.carried) && f.Reading != proto.ReadingOccupied {
			return f.GPUDifference
		}
	}
	return proto.GPUDifference{}
}

// boundaryDifference returns by how much a check found a GPU's boundary off the others', or the zero value.
func (m *Verdict) boundaryDifference() proto.GPUDifference {
	for _, f := range m.findings {
		if f.Reading == proto.ReadingBoundary && !f.certified {
			return f.GPUDifference
		}
	}
	return proto.GPUDifference{}
}

// BaselineFromRun returns a GPU's entry with the baseline that one of its runs shows, or false if that is no news.
// Agents before 0.7.0 announce none, so this is how the fleet learns of their firmware. The runs of newer agents can
// arrive before the next audit reads their announcement. They only raise the context, since they may also be late.
func BaselineFromRun(v registry.View, r proto.Result, now time.Time) (registry.Sighting, bool) {
	gpu := v.Inventory.GPUs[r.Agent]
	record := v.Records.Get(registry.Key{Origin: r.Origin, Cell: r.CellID})
	if gpu == nil || record == nil {
		return registry.Sighting{}, false
	}
	ranOnItAsItIs := gpu.Stack == r.Stack && gpu.Card == r.Card
	if !ranOnItAsItIs || r.Outcome.Verdict() != proto.VerdictPass {
		return registry.Sighting{}, false
	}
	meters := r.Evidence.Meters
	agentAnnounces := meters.BaselineContext != 0
	if agentAnnounces && meters.BaselineContext <= gpu.Baseline.Context+baselineNoise {
		return registry.Sighting{}, false
	}
	measured := proto.Baseline{Context: contextOf(record.Cell, meters)}
	if !agentAnnounces && meters.DeviceTotal != nil && measured.Context > 0 {
		measured.Usable = *meters.DeviceTotal
	}
	s := withBaseline(gpu.Sighting, measured)
	isNews := s != gpu.Sighting
	if s.Online {
		s.Seen = now
	}
	return s, isNews
}
