package suspicion

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Tensors take clearly more than predicted if they exceed it by this share and by this amount. Which blocks the
// allocator splits, and so how much it counts for a tensor, depends a little on the cap.
const (
	largerShare = 0.05
	largerBytes = 32 * proto.MiB
)

// IsLarger reports whether a job's tensors took clearly more than was predicted.
func IsLarger(peak, predicted proto.Bytes) bool {
	return peak > predicted+max(largerBytes, proto.Bytes(largerShare*float64(predicted)))
}

// Ask returns the question to put to the fleet about some reports. It has the fleet's usual margins.
func (r Reports) Ask() answer.Question {
	q := r.Question
	subject := answer.Subject{Workload: q.Workload, Params: q.Params, Env: q.Env, ChunkSize: q.ChunkSize,
		GPU: cmp.Or(q.GPU, r.GPU), Driver: cmp.Or(q.Driver, answer.AllDrivers)}
	return answer.Question{Subject: subject, SeqLen: q.SeqLen, Batch: q.Batch,
		Kind: proto.QuotaAllocator, Origin: q.Origin}
}

// Asker returns the fleet's answer to a question.
type Asker func(answer.Question) (answer.Recommendation, error)

// Judge returns the suspicion that some reports raise, if they raise one. A job that ran out of memory always does.
func Judge(v registry.View, r Reports, ask Asker) (registry.Suspicion, bool) {
	if r.SeveralProcesses {
		return r.suspectSeveralProcesses(), true
	}
	s := r.summarize()
	if r.Outcome == jobreport.CardFull {
		s.Kind = registry.SuspectFullCard
		s.Cell.Workload.Name = r.Question.Workload
		s.ID = makeID(s, r.Host)
		return s, true
	}
	q := r.Ask()
	q.Driver = cmp.Or(findDriver(v, q, r.Report), q.Driver)
	a, err := ask(q)
	s.Answer = a.Quota
	s.Boundary = a.Boundary
	s.Predicted = predictTensors(v, a)
	isTooLow := r.Cap < a.Boundary || answer.IsRefusal(err, answer.NothingFits)
	switch {
	case r.Outcome == jobreport.OutOfMemory && isTooLow:
		s.Kind = registry.SuspectLowCap
	case r.Outcome == jobreport.OutOfMemory:
		s.Kind = registry.SuspectOutOfMemory
	case err == nil && IsLarger(r.Peak, s.Predicted):
		s.Kind = registry.SuspectLargerTensors
	case err == nil && a.IsWorthARun():
		s.Kind = LooseQuota
		s.Reports = r.Uses
	default:
		return s, false
	}
	if err != nil {
		a.Subject = completeSubject(q, ask)
	}
	s.Cell = proto.Cell{Workload: proto.Workload{Name: a.Workload, Params: a.SweptParams()},
		GPU: a.GPU, Driver: a.Driver,
		SeqLen: q.SeqLen, Batch: q.Batch, ChunkSize: a.ChunkSize, Env: a.Env,
		QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
	if gpu := FindGPU(v, &s); gpu != nil { // the answer may have come from another version
		s.Cell.Workload = v.JobOn(gpu.ID, s.Cell.Workload).Workload
	}
	s.ID = makeID(s, string(s.Cell.ID()))
	return s, true
}

// summarize returns a suspicion without its kind and subject.
func (r Reports) summarize() registry.Suspicion {
	return registry.Suspicion{Origin: r.Question.Origin, Cap: r.Cap, Peak: r.Peak,
		Reports: r.Count, Hosts: r.Hosts, Tokens: r.Tokens, First: r.First, Last: r.Last}
}

func (r Reports) suspectSeveralProcesses() registry.Suspicion {
	s := r.summarize()
	s.Kind = registry.SuspectSeveralProcesses
	s.Cell.Workload.Name = r.Question.Workload
	s.ID = makeID(s, r.Question.Workload)
	return s
}

// findDriver returns the driver that a job ran under if the fleet has it, or else that of its host, or "".
func findDriver(v registry.View, q answer.Question, r jobreport.Report) (ofHost string) {
	for _, gpu := range v.Inventory.GPUs {
		hasDriver := gpu.Stack.Driver == r.Driver
		isHost := r.Host != "" && gpu.Host == r.Host
		switch {
		case gpu.Origin != q.Origin || (!hasDriver && !isHost):
		case q.GPU != "" && !cards.SameGPU(q.GPU, gpu.Stack.GPU):
		case hasDriver:
			return r.Driver
		default:
			ofHost = max(ofHost, gpu.Stack.Driver)
		}
	}
	return ofHost
}

// completeSubject returns the full GPU name, driver and parameters for a size that has no answer. They are those of
// the smallest size, which has one if the job was swept at all.
func completeSubject(q answer.Question, ask Asker) answer.Subject {
	q.SeqLen = 1
	q.Batch = 1
	a, err := ask(q)
	if err != nil {
		return q.Subject
	}
	a.Params = a.SweptParams()
	return a.Subject
}

// FindGPU returns the GPU on which to measure a suspicion's size, or nil if none of its model and driver has the job.
// It prefers one that is online, then one of the last host that reported, and then one with that version of the job.
func FindGPU(v registry.View, s *registry.Suspicion) (best *registry.GPU) {
	var bestRank []int
	for id, gpu := range v.Inventory.GPUs {
		if gpu.Stack.Pool(gpu.Origin) != proto.PoolOf(s.Origin, s.Cell.GPU, s.Cell.Driver) {
			continue
		}
		has := v.JobOn(id, s.Cell.Workload)
		hasVersion := has.Status != registry.JobChanged && has.Workload.Equal(s.Cell.Workload)
		rank := []int{oneIf(gpu.Online), slices.Index(s.Hosts, gpu.Host), oneIf(hasVersion)}
		isBetter := best == nil || cmp.Or(slices.Compare(rank, bestRank), cmp.Compare(best.ID, id)) > 0
		if isBetter && has.Status != registry.JobAbsent {
			best = gpu
			bestRank = rank
		}
	}
	return best
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

func makeID(s registry.Suspicion, subject string) registry.SuspicionID {
	return registry.SuspicionID(proto.ShortDigest(fmt.Appendf(nil, "%q %q %q", s.Kind, s.Origin, subject)))
}

// predictTensors returns the peak of the tensors in the answer's own cell. For a size that was not swept it returns the
// boundary, which they cannot exceed.
func predictTensors(v registry.View, a answer.Recommendation) proto.Bytes {
	record := v.Records.Get(registry.Key{Origin: a.Origin, Cell: a.CellID})
	if record == nil || record.Cell.SeqLen != a.SeqLen || record.Cell.Batch != a.Batch {
		return a.Boundary
	}
	return cmp.Or(PeakOfTensors(record), a.Boundary)
}

// PeakOfTensors returns the most that a cell's tensors took in any run or prediction, or 0.
func PeakOfTensors(record *registry.Record) (peak proto.Bytes) {
	record = record.InForce()
	if record.Prediction != nil {
		peak = record.Prediction.PeakAllocated
	}
	for _, run := range record.Runs {
		if run.Meters.PeakAllocated != nil && run.Outcome.Verdict() == proto.VerdictPass {
			peak = max(peak, *run.Meters.PeakAllocated)
		}
	}
	return peak
}
