// Package suspicion turns jobs' reports into the few suspicions that the registry keeps. It compares each report with
// what the fleet itself answers, sums up those that are alike, and bounds how many are kept. It changes no answer and
// starts no run: package jobstatus decides what the fleet does about a suspicion.
//
// Start reading at Inbox, then Judge.
package suspicion

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// QuietTime is how long after its last report a suspicion ends.
	QuietTime = 24 * time.Hour
	// maxPerWorkload and maxHosts bound what is stored. The suspicion with the oldest last report makes room.
	maxPerWorkload = 32
	maxHosts       = 256
	// maxNames is how many hosts and tokens a suspicion names.
	maxNames = 8
	// Tensors take clearly more than predicted if they exceed it by this share and by this amount. Which blocks the
	// allocator splits, and so how much it counts for a tensor, depends a little on the cap.
	largerShare = 0.05
	largerBytes = 32 * proto.MiB
)

// Ask returns the question to put to the fleet about some reports. It has the fleet's usual margins.
func (r Reports) Ask() answer.Question {
	q := r.Question
	subject := answer.Subject{Workload: q.Workload, Params: q.Params, Env: q.Env, ChunkSize: q.ChunkSize,
		GPU: cmp.Or(q.GPU, r.GPU), Driver: cmp.Or(q.Driver, "all")}
	return answer.Question{Subject: subject, SeqLen: q.SeqLen, Batch: q.Batch,
		Kind: proto.QuotaAllocator, Origin: q.Origin}
}

// Judge returns the suspicion that some reports raise, if they raise one. ask returns the fleet's answer; reports about
// a question that has none cannot be about a cap from the fleet.
func Judge(
	v registry.View, r Reports, ask func(answer.Question) (answer.Recommendation, error),
) (registry.Suspicion, bool) {
	s := registry.Suspicion{Origin: r.Question.Origin, Cap: r.Cap, Peak: r.Peak,
		Reports: r.Count, Hosts: r.Hosts, Tokens: r.Tokens, First: r.First, Last: r.Last}
	if r.Outcome == jobreport.CardFull {
		s.Kind = registry.SuspectFullCard
		s.Cell.Workload.Name = r.Question.Workload
		s.ID = makeID(s, r.Host)
		return s, true
	}
	a, err := ask(r.Ask())
	if err != nil || a.OverCard() {
		return s, false
	}
	s.Cell = proto.Cell{Workload: proto.Workload{Name: a.Workload, Params: a.Params}, GPU: a.GPU, Driver: a.Driver,
		SeqLen: a.SeqLen, Batch: a.Batch, ChunkSize: a.ChunkSize, Env: a.Env,
		QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
	s.Answer = a.Quota
	s.Boundary = a.Survive
	s.Predicted = predictTensors(v, a)
	switch {
	case r.Outcome == jobreport.OutOfMemory && r.Cap < a.Survive:
		s.Kind = registry.SuspectLowCap
	case r.Outcome == jobreport.OutOfMemory:
		s.Kind = registry.SuspectOutOfMemory
	case r.Peak > s.Predicted+max(largerBytes, proto.Bytes(largerShare*float64(s.Predicted))):
		s.Kind = registry.SuspectLargerTensors
	default:
		return s, false
	}
	s.ID = makeID(s, string(s.Cell.ID()))
	return s, true
}

func makeID(s registry.Suspicion, subject string) registry.SuspicionID {
	return registry.SuspicionID(proto.ShortDigest(fmt.Appendf(nil, "%q %q %q", s.Kind, s.Origin, subject)))
}

// predictTensors returns the peak of the tensors in the answer's own cell. For a size that was not swept it returns the
// boundary, which they cannot exceed.
func predictTensors(v registry.View, a answer.Recommendation) (peak proto.Bytes) {
	record := v.Records.Get(registry.Key{Origin: a.Origin, Cell: a.CellID})
	if record == nil || record.Cell.SeqLen != a.SeqLen || record.Cell.Batch != a.Batch {
		return a.Survive
	}
	record = record.InForce()
	if record.Prediction != nil {
		peak = record.Prediction.PeakAllocated
	}
	for _, run := range record.Runs {
		if run.Meters.PeakAllocated != nil && run.Outcome.Verdict() == proto.VerdictPass {
			peak = max(peak, *run.Meters.PeakAllocated)
		}
	}
	return cmp.Or(peak, a.Survive)
}

// Unsaved has the suspicions that the registry does not know of yet, or not with their latest reports.
type Unsaved map[registry.SuspicionID]registry.Suspicion

// Add adds reports.
func (u Unsaved) Add(s registry.Suspicion) {
	if earlier, isKnown := u[s.ID]; isKnown {
		s = merge(earlier, s)
	}
	u[s.ID] = s
}

func merge(earlier, later registry.Suspicion) registry.Suspicion {
	later.Reports += earlier.Reports
	later.First = earlier.First
	later.Hosts = addNames(earlier.Hosts, later.Hosts...)
	later.Tokens = addNames(earlier.Tokens, later.Tokens...)
	return later
}

func addNames(names []string, more ...string) []string {
	names = lists.AddNew(names, more...)
	return names[max(0, len(names)-maxNames):]
}

// HasNew reports whether any is unknown to the registry.
func (u Unsaved) HasNew(v registry.View) bool {
	for id := range u {
		if v.Suspicions[id] == nil {
			return true
		}
	}
	return false
}

// Save returns the update that adds them to those of the registry, and drops what exceeds the bounds.
func (u Unsaved) Save(v registry.View) (update registry.UpdateSuspicions) {
	all := Unsaved{}
	for id, stored := range v.Suspicions {
		all[id] = *stored
	}
	for _, s := range u {
		all.Add(s)
	}
	kept, dropped := all.splitAtBounds()
	for _, s := range kept {
		if _, hasChanged := u[s.ID]; hasChanged {
			update.Put = append(update.Put, s)
		}
	}
	for _, s := range dropped {
		if v.Suspicions[s.ID] != nil {
			update.Forget = append(update.Forget, s.ID)
		}
	}
	return update
}

// Trim drops what exceeds the bounds. It is for the time in which nothing can be saved.
func (u Unsaved) Trim() {
	_, dropped := u.splitAtBounds()
	for _, s := range dropped {
		delete(u, s.ID)
	}
}

func (u Unsaved) splitAtBounds() (kept, dropped []registry.Suspicion) {
	var newestFirst []registry.Suspicion
	for _, s := range u {
		newestFirst = append(newestFirst, s)
	}
	slices.SortFunc(newestFirst, func(a, b registry.Suspicion) int {
		return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.ID, b.ID))
	})
	counts := map[string]int{}
	for _, s := range newestFirst {
		group := s.Cell.Workload.Name
		limit := maxPerWorkload
		if s.Kind == registry.SuspectFullCard {
			group = ""
			limit = maxHosts
		}
		counts[group]++
		if counts[group] <= limit {
			kept = append(kept, s)
		} else {
			dropped = append(dropped, s)
		}
	}
	return kept, dropped
}
