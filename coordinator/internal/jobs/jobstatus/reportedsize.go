package jobstatus

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// reportSweepName is the name of each sweep of a reported size, so that a matrix's name never stands for one.
	reportSweepName = "reported-size"
	// comparedPerAxis is at how many lengths, and at how many batch sizes, the answers around a miss are compared.
	comparedPerAxis = 11
)

// ReportedSize is a cell to measure because jobs have reported trouble at its size.
type ReportedSize struct {
	Origin proto.Origin
	Cell   proto.Cell
	// Agent is on the host that reported, and Policy is the sweep whose policy covers the job. Either may be empty.
	Agent  proto.AgentID
	Policy proto.MatrixID
	// IsInUse says that jobs have had no trouble there, and that the run is to lower its quota.
	IsInUse bool
	// swept are the job's cells that run the same program.
	swept []*registry.Record
}

// findReportedSize returns the cell for a suspicion. Of what only a report has named, a run gets just the size and
// valid settings of the allocator, so it returns false unless a swept cell has all the rest.
func findReportedSize(s *registry.Suspicion, d jobchange.Deployment) (ReportedSize, bool) {
	size := ReportedSize{Origin: s.Origin, Cell: s.Cell}
	size.swept = lists.Keep(d.Own, func(r *registry.Record) bool {
		return r.Cell.ChunkSize == s.Cell.ChunkSize && maps.Equal(r.Cell.ProgramEnv(), s.Cell.ProgramEnv())
	})
	sameSettings := lists.Keep(size.swept, func(r *registry.Record) bool { return maps.Equal(r.Cell.Env, s.Cell.Env) })
	_, err := allocator.SettingsFromEnv(s.Cell.AllocatorEnv())
	if len(size.swept) == 0 || (err != nil && len(sameSettings) == 0) {
		return size, false
	}
	size.Cell.Torch = size.swept[0].Cell.Torch
	size.Cell.CUDA = size.swept[0].Cell.CUDA
	for _, r := range sameSettings {
		if r.Cell.SeqLen == s.Cell.SeqLen && r.Cell.Batch == s.Cell.Batch {
			size.Cell = r.Cell
		}
	}
	if gpu := d.GPUs[0]; slices.Contains(s.Hosts, gpu.Host) {
		size.Agent = gpu.ID
	}
	return size, true
}

func (s ReportedSize) key() registry.Key { return registry.Key{Origin: s.Origin, Cell: s.Cell.ID()} }

// isOfJob reports whether a record has the same version of the job, GPU model and driver.
func (s ReportedSize) isOfJob(r *registry.Record) bool {
	isOnPool := r.Key.Origin == s.Origin && r.Cell.GPU == s.Cell.GPU && r.Cell.Driver == s.Cell.Driver
	return isOnPool && r.Cell.Workload.Equal(s.Cell.Workload)
}

// Sweep returns the sweep that records the cell: for the first time, or once more if it has a result.
func (s ReportedSize) Sweep(v registry.View, reported registry.ReportedSize) registry.AddSweep {
	trigger := proto.RolloutTrigger{Kind: registry.TriggerReport, Of: s.Policy, Agent: s.Agent}
	record := cmp.Or(v.Records.Get(s.key()), &registry.Record{})
	hasEnded := record.State() == proto.CellFailed || record.State() == proto.CellCancelled
	search := proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyNone}
	switch {
	case s.IsInUse: // it takes test runs to give up a margin
		trigger.Kind = registry.TriggerUse
		search.Certify = proto.CertifyEdges
	case record.IsCheck() && record.Recording() != nil: // it becomes a cell without a run, and the next sweep makes one
		reported.Automatic = false
	case record.Settled != nil && !record.IsCheck() && !hasEnded:
		trigger.Repeats = 1
	}
	suffix := proto.NewCopyID(fmt.Appendf(nil, "%v %d", s.key(), v.AppliedIndex))
	return registry.AddSweep{
		ID:        proto.MatrixID(reportSweepName + "-" + suffix),
		Name:      reportSweepName,
		Origin:    s.Origin,
		Search:    search,
		Cells:     []proto.Cell{s.Cell},
		Rollout:   &proto.Rollout{Trigger: &trigger},
		RecordAll: !s.IsInUse || !v.HasMatrixOf(record), // in a matrix's cell, that marks its job as changed
		Reported:  &reported,
	}
}

// ListCompared returns the sizes whose answers a miss might move, the reported one first: the nearest swept lengths and
// batch sizes, those halfway between, and some beyond them all. The reported batch size may have had no answers, so the
// lengths are also taken at another one.
func (s ReportedSize) ListCompared() []registry.AnswerChange {
	length := s.Cell.SeqLen
	batch := s.Cell.Batch
	sizes := []registry.AnswerChange{{SeqLen: length, Batch: batch}}
	lengths := lists.Map(s.swept, func(r *registry.Record) int { return r.Cell.SeqLen })
	batches := lists.Map(s.swept, func(r *registry.Record) int { return r.Cell.Batch })
	for _, other := range listAround(length, lengths) {
		sizes = append(sizes, registry.AnswerChange{SeqLen: other, Batch: batch})
	}
	for _, other := range listAround(batch, batches) {
		sizes = append(sizes, registry.AnswerChange{SeqLen: length, Batch: other})
	}
	if otherBatch, found := findMostSwept(batch, batches); found {
		for _, other := range listAround(length, lengths) {
			sizes = append(sizes, registry.AnswerChange{SeqLen: other, Batch: otherBatch})
		}
	}
	return sizes
}

// findMostSwept returns the value other than own that has the most cells, and among equals the nearest.
func findMostSwept(own int, swept []int) (value int, found bool) {
	others := lists.Keep(swept, func(value int) bool { return value != own })
	if len(others) == 0 {
		return 0, false
	}
	distance := func(value int) int { return max(value-own, own-value) }
	most := slices.MinFunc(lists.Group(others, func(value int) int { return value }), func(a, b []int) int {
		return cmp.Or(len(b)-len(a), distance(a[0])-distance(b[0]), a[0]-b[0])
	})
	return most[0], true
}

// listAround returns some of the swept values and of those halfway between, without own. Memory models also answer
// beyond the sweep, so it adds a value below it, one just above it, and one far above.
func listAround(own int, swept []int) []int {
	swept = slices.Compact(slices.Sorted(slices.Values(append(swept, own))))
	values := slices.Clone(swept)
	for i := range swept[1:] {
		values = append(values, (swept[i]+swept[i+1])/2)
	}
	distance := func(value int) int { return max(value-own, own-value) }
	slices.SortFunc(values, func(a, b int) int { return cmp.Or(distance(a)-distance(b), a-b) })
	values = slices.Compact(values)
	largest := slices.Max(swept)
	beyond := []int{(swept[0] + 1) / 2, largest + 1, 2 * largest}
	values = slices.Concat(values[:min(len(values), 1+comparedPerAxis)], beyond)
	values = slices.DeleteFunc(values, func(value int) bool { return value == own })
	return slices.Compact(slices.Sorted(slices.Values(values)))
}
