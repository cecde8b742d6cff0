package inventory

import (
	"slices"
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
	// upgraded is false while a coordinator could not store a baseline.
	upgraded bool
}

func newObserver(v registry.View) observer {
	return observer{v.Inventory.GPUs, sync.OnceValue(func() Verdicts { return Judge(v) }), registry.AllApplyVersion6(v.Members)}
}

// signOff returns the entry of an agent that has ended in good order.
func (o observer) signOff(a proto.AgentInfo) registry.Sighting {
	return o.sight(a, false, time.UnixMilli(a.SeenUnixMS).UTC())
}

// sight returns an agent's entry, with what the inventory remembers of its GPU.
func (o observer) sight(a proto.AgentInfo, online bool, at time.Time) registry.Sighting {
	s := registry.Sighting{ID: a.ID, Origin: a.Origin, Host: a.Host, Stack: a.Stack, Card: a.Card, Online: online, Seen: at}
	if !o.upgraded {
		return s
	}
	if known := o.gpus[a.ID]; known != nil && known.Stack.GPU == s.Stack.GPU {
		s.Baseline, s.From, s.Differed = known.Baseline, known.From, known.Differed
		moved := known.Stack.Driver != s.Stack.Driver || known.Stack.Torch != s.Stack.Torch
		s.Stale = s.Baseline.Context > 0 && (known.Stale || moved || known.Card != s.Card || online && !known.Online)
		s.Inherited = s.Stale && (known.Inherited || moved)
		if known.Card != s.Card {
			s.Baseline.Usable, s.Differed = 0, proto.GPUDifference{}
		}
		if s = withBaseline(s, a.Baseline); moved {
			s.From, s.Differed = known.Stack, o.verdicts()[a.ID].lastingDifference()
		}
		return s
	}
	return withBaseline(s, a.Baseline)
}

// withBaseline adds a newly measured baseline to an entry. A GPU whose context shrinks, or whose memory changes,
// may have been repaired.
func withBaseline(s registry.Sighting, measured proto.Baseline) registry.Sighting {
	shrank := disagree(measured.Context, s.Baseline.Context) && measured.Context < s.Baseline.Context
	if shrank || disagree(measured.Usable, s.Baseline.Usable) {
		s.Differed = proto.GPUDifference{}
	}
	update := func(stored *proto.Bytes, now proto.Bytes) {
		if now > 0 && max(now-*stored, *stored-now) > baselineNoise {
			*stored = now
		}
	}
	update(&s.Baseline.Context, measured.Context)
	update(&s.Baseline.Usable, measured.Usable)
	s.Stale, s.Inherited = s.Stale && measured.Context <= 0, s.Inherited && measured.Context <= 0
	return s
}

// lastingDifference returns a way in which a GPU differs that a new driver would not mend, or the zero value.
func (m *Verdict) lastingDifference() proto.GPUDifference {
	at := slices.IndexFunc(m.findings, func(f finding) bool { return (f.outvoted || f.carried) && f.Reading != proto.ReadingOccupied })
	if at < 0 {
		return proto.GPUDifference{}
	}
	return m.findings[at].GPUDifference
}

// BaselineFromRun returns a GPU's entry with the baseline that one of its runs shows, or false if that is no news.
// Agents before 0.7.0 announce none, so this is how the fleet learns of their firmware. The runs of newer agents can
// arrive before the next audit reads their announcement. They only raise the context, since they may also be late.
func BaselineFromRun(v registry.View, r proto.Result, now time.Time) (registry.Sighting, bool) {
	gpu, record, m := v.Inventory.GPUs[r.Agent], v.Records.Get(registry.Key{Origin: r.Origin, Cell: r.CellID}), r.Evidence.Meters
	if gpu == nil || record == nil || r.Outcome.Verdict() != proto.VerdictPass ||
		gpu.Stack != r.Stack || gpu.Card != r.Card || !registry.AllApplyVersion6(v.Members) {
		return registry.Sighting{}, false
	}
	measured := proto.Baseline{Context: contextOf(record.Cell, m)}
	if m.BaselineContext != 0 && m.BaselineContext <= gpu.Baseline.Context+baselineNoise {
		return registry.Sighting{}, false
	}
	if m.BaselineContext == 0 && m.DeviceTotal != nil && measured.Context > 0 {
		measured.Usable = *m.DeviceTotal
	}
	s := withBaseline(gpu.Sighting, measured)
	isNew := s != gpu.Sighting
	if s.Online {
		s.Seen = now
	}
	return s, isNew
}
