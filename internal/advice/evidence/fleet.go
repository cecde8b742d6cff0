package evidence

import (
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Fleet recommends memory limits from a fleet's own measurements. It refuses a GPU or driver that it has not measured.
type Fleet struct {
	Data
	// Agents, if set, lists the GPUs that the fleet knows, online or not. Asking for all drivers means their drivers.
	Agents func() []proto.AgentInfo
}

// WithoutGPUs returns the fleet as if it knew no GPU, so that it answers from its results alone.
func (f *Fleet) WithoutGPUs() *Fleet {
	data := f.Data
	data.View.Inventory, data.memo = registry.Inventory{}, nil
	return &Fleet{Data: data}
}

// Model returns nil, because a fleet answers from its own measurements.
func (*Fleet) Model(answer.Question) *workloads.Model { return nil }

func (f *Fleet) findScope(q answer.Question) (s scope, err error) {
	meant, chosen := f.findMeaning(q)
	switch {
	case !chosen:
		return f.findVersionScope(q)
	case len(meant.versions) == 1:
		s, err = f.findVersionScope(askAbout(q, meant.versions[0]))
	default:
		s, err = f.findInstalledScopes(q, meant.model, meant.versions)
	}
	s.variantNote = meant.note
	return s, err
}

// findVersionScope is findScope for a question that matches one variant and version of its workload.
func (f *Fleet) findVersionScope(q answer.Question) (scope, error) {
	if namesSeveralDrivers(q) || f.namesBranch(q) {
		return f.findDriverScopes(q)
	}
	s, err := f.findDriverScope(q)
	if answer.IsRefusal(err, answer.UnknownDriver) && isShortFor(q.Driver, f.sweptDrivers(q.Origin, "")) {
		return f.findDriverScopes(q) // a shortened version may mean several drivers
	}
	return s, err
}

// findDriverScope returns the measurements for a job whose driver is either omitted or given as one full version.
func (f *Fleet) findDriverScope(q answer.Question) (scope, error) {
	s, err := f.selectScope(q)
	if err != nil {
		return s, err
	}
	s.onMeasuredGPU, s.gpus = true, f.findGPUs(q.Origin, s, s.subject.Driver, q.Torch)
	if s, err = s.forJob(f, q); err == nil && q.Torch == "" {
		s.torches, err = f.findTorchScopes(s, q)
	}
	return s, err
}

func (f *Fleet) findLoopModel(in *query, batch int) (*allocator.Family, answer.Evidence, error) {
	p := in.findProgram(batch)
	if !p.Usable() {
		cure := "sweep four or more lengths, or record the whole job with fleetctl measure"
		isRefused := func(p *registry.Program) bool { return p.Refused != "" && !p.NeedMore }
		if slices.ContainsFunc(in.listPrograms(batch), isRefused) {
			cure = "fleetctl matrix status says why; record the whole job with fleetctl measure"
		}
		return nil, answer.Evidence{}, answer.Refusef(answer.NotCovered,
			"predicting a job with several inputs needs a memory model, and %s has none at batch %d: %s",
			in.q.Workload, batch, cure)
	}
	var family *allocator.Family
	trusted, err := in.trusts(in.openProgram(p, batch))
	if trusted {
		family, err = f.Library.Family(p.Digest)
	} else if err == nil {
		return nil, answer.Evidence{}, answer.Refusef(answer.NotCovered, "predicting a job with several inputs needs a memory model, and that of %s does not predict the measured boundaries: record the whole job with fleetctl measure", in.q.Workload)
	}
	if err != nil {
		return nil, answer.Evidence{}, answer.Refusef(answer.NotCovered, "the memory model could not be read: %v", err)
	}
	return family, answer.Evidence{What: "program", Program: p.Digest, Index: p.Index, AgeSeconds: in.age(p.Set), Detail: "a memory model built from " + countRecordings(p)}, nil
}

func (f *Fleet) listSpans(l *Line, _ proto.Bytes) (spans [][2]int) {
	add := func(d proto.Domain) {
		if along, crosses := l.cross(d); crosses {
			spans = append(spans, [2]int{max(1, along[0]), min(along[1], math.MaxInt32)})
		}
	}
	for _, c := range l.scope.formulas {
		add(c.Domain)
	}
	for _, size := range []int{1, 2} { // single inputs and batches have separate memory models
		if p := l.scope.newQuery(l.q, Options{}).findProgram(l.question(size).Batch); p.Usable() {
			for _, piece := range p.Domains {
				add(proto.Domain{SeqLen: piece.SeqLen, Batch: piece.Batch})
			}
		}
	}
	return answer.MergeRanges(spans)
}

// ExplainExcess says why a job is too large to test: its predicted memory exceeds the GPU or the configured quota.max.
// It is empty if the job can run.
func ExplainExcess(source Source, r *registry.Record) string {
	c, boundary := r.Cell, predicted(r).Boundary.Boundary
	s, err := source.data().selectScope(answer.Question{Origin: r.Key.Origin, Kind: c.QuotaKind, ExactParams: true,
		Subject: answer.Subject{Workload: c.Workload.Name, Params: c.Workload.Params, GPU: c.GPU, Driver: c.Driver, ChunkSize: c.ChunkSize, Env: c.Env}})
	takes := boundary
	if c.QuotaKind == proto.QuotaAllocator {
		takes += s.facts.outside.most
	}
	if total := s.cardTotal(); err == nil && total > 0 && takes > total {
		return fmt.Sprintf("does not fit the card, which has %s", total)
	}
	if most := r.Search.Max; most > 0 && boundary > most {
		return fmt.Sprintf("needs more than quota.max, which is %s", most)
	}
	return ""
}
