//go:build long

package quota_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// shape is a finished sweep under two drivers, on GPUs whose agents watch the job. Each count is 1 if it is 0.
type shape struct {
	jobs, settings, batches int
	// lengths counts those in steps of 2, and is 50 if it is 0.
	lengths int
	// hasTwoTorches sweeps all cells under both, and recordsAll gives each cell a recording of its own.
	hasTwoTorches, recordsAll bool
	hasGrown                  bool
	// misfitsFrom, unless it is 0, is the first length that fills the card.
	misfitsFrom int
}

// listShapes returns the ways in which a registry can be so many times as large as one of 100 or 200 cells.
func listShapes(times int) map[string]shape {
	return map[string]shape{
		"settings":          {settings: times},
		"recorded settings": {settings: times, recordsAll: true},
		"jobs":              {jobs: times},
		"lengths":           {lengths: 50 * times},
		"batches":           {batches: times},
		"torches":           {lengths: 50 * times, hasTwoTorches: true},
		"increase":          {lengths: 50 * times, hasGrown: true},
		"misfits":           {lengths: 50 * times, misfitsFrom: 90},
	}
}

func nthEnv(n int) map[string]string {
	if n == 0 {
		return map[string]string{}
	}
	return map[string]string{allocator.EnvConf: fmt.Sprint("max_split_size_mb:", 20+n)}
}

func nthJob(n int) proto.Workload {
	if n == 0 {
		return proto.Workload{Name: madeUpJob}
	}
	return proto.Workload{Name: fmt.Sprintf("job%d:run", n)}
}

// largeRegistry builds the registry of a shape.
type largeRegistry struct {
	*randomRegistry
	shape
}

func (s shape) build() largeRegistry {
	s.lengths = cmp.Or(s.lengths, 50)
	r := largeRegistry{newRandomRegistry(0), s}
	r.oddness = 0
	r.view.Coefficients = map[registry.GroupKey]*registry.CoefficientSet{}
	torches := []string{""}
	if s.hasTwoTorches {
		torches = madeUpTorches
	}
	for n := range 4 {
		torch := cmp.Or(torches[n/2%len(torches)], madeUpTorches[0])
		r.addGPU(nthAgent(n), proto.Stack{GPU: madeUpGPU, Driver: madeUpDrivers[n%2], Torch: torch})
	}
	r.changeCopies()
	for job := range max(1, s.jobs) {
		for _, driver := range madeUpDrivers {
			for _, torch := range torches {
				cell := proto.Cell{Workload: nthJob(job), GPU: madeUpGPU, Driver: driver, Torch: torch}
				for n := range max(1, s.settings) {
					cell.Env = nthEnv(n)
					r.sweep(cell)
				}
			}
		}
	}
	for _, driver := range madeUpDrivers {
		if s.hasGrown {
			r.addIncrease(driver, madeUpJob)
		}
	}
	return r
}

// sweep adds the cells and the formulas of one group.
func (r largeRegistry) sweep(c proto.Cell) {
	c.QuotaKind = proto.QuotaAllocator
	c.Step = proto.DefaultStep
	batches := max(1, r.batches)
	var surveyed []formulaset.Size
	for c.Batch = 1; c.Batch <= batches; c.Batch++ {
		for c.SeqLen = 2; c.SeqLen <= 2*r.lengths; c.SeqLen += 2 {
			r.certify(c)
			surveyed = append(surveyed, formulaset.Size{SeqLen: c.SeqLen, Batch: c.Batch})
		}
	}
	group := proto.Group{Workload: c.Workload, GPU: c.GPU, Driver: c.Driver, Env: c.Env}
	group.Torch = cmp.Or(c.Torch, madeUpTorches[0])
	domain := proto.Domain{SeqLen: proto.Range{2, 2 * r.lengths}, Batch: proto.Range{1, batches}}
	set := r.describeFit(group, c.QuotaKind, 100*proto.MiB, []proto.Domain{domain}, surveyed)
	r.view.Coefficients[set.Key] = set
}

// certify measures a cell anew. As in a real sweep, only a few sizes are recorded, and only under the default settings.
func (r largeRegistry) certify(c proto.Cell) {
	record := &registry.Record{Key: registry.Key{Origin: madeUpOrigin, Cell: c.ID()}, Cell: c, Sweeps: madeUpSweeps[:1]}
	need := madeUpNeed(c.SeqLen, c.Batch)
	record.Settled = &registry.Settlement{State: proto.CellFailed}
	if r.misfitsFrom > 0 && c.SeqLen >= r.misfitsFrom {
		r.run(record, 0, madeUpCard, proto.OutcomeOOMDevice)
		r.view.Records = r.view.Records.With(record)
		return
	}
	if r.recordsAll || (len(c.Env) == 0 && c.SeqLen%20 == 0) {
		r.run(record, 0, need, proto.OutcomePass)
	}
	r.run(record, need, need, proto.OutcomePass)
	r.run(record, need-c.Step, need, proto.OutcomeOOMQuota)
	boundary := proto.Boundary{Boundary: need, BandsKnown: true}
	record.Settled = &registry.Settlement{State: proto.CellCertified, Boundary: boundary, Index: r.nextIndex()}
	r.view.Records = r.view.Records.With(record)
}

// takeResult changes a cell of the job, beside those that the questions are about.
func (r largeRegistry) takeResult() {
	c := proto.Cell{Workload: nthJob(0), GPU: madeUpGPU, Driver: madeUpDrivers[0], Env: nthEnv(0), Batch: 1}
	c.SeqLen = 2 + 2*r.IntN(20)
	c.QuotaKind = proto.QuotaAllocator
	c.Step = proto.DefaultStep
	if r.hasTwoTorches {
		c.Torch = madeUpTorches[0]
	}
	r.certify(c)
}

// listQuestions returns some of each kind about the first job, under its last settings.
func (s shape) listQuestions() map[string]func(quota.Adviser) error {
	env := nthEnv(max(1, s.settings) - 1)
	askQuota := func(length int, driver string) func(quota.Adviser) error {
		q := answer.Question{SeqLen: length, Batch: 1, Kind: proto.QuotaAllocator}
		q.Subject = answer.Subject{Workload: madeUpJob, Driver: driver, Env: env}
		return func(a quota.Adviser) (err error) {
			if length == 0 {
				_, err = a.FindLargest(q, madeUpNeed(55, 1))
			} else {
				_, err = a.Recommend(q)
			}
			return err
		}
	}
	askFormula := func(revision int, driver string) func(quota.Adviser) error {
		request := formulalookup.Request{Workload: madeUpJob, Driver: driver, Env: env, Revision: revision}
		return func(a quota.Adviser) error {
			found, err := findFormulas(a, request)
			if err == nil && len(found.Coefficients) == 0 {
				return fmt.Errorf("no formula: %+v", found.Missing)
			}
			return err
		}
	}
	return map[string]func(quota.Adviser) error{
		"recorded size":  askQuota(60, madeUpDrivers[0]),
		"swept size":     askQuota(62, answer.AllDrivers),
		"other size":     askQuota(63, answer.AllDrivers),
		"unswept driver": askQuota(62, madeUpDrivers[0]+",600.1"),
		"max-seq-len":    askQuota(0, answer.AllDrivers),
		"formula":        askFormula(0, answer.AllDrivers),
		"pin":            askFormula(1, madeUpDrivers[0]),
	}
}

// countVisits returns how many cells and records each question looks at, right after a result has arrived.
func countVisits(t *testing.T, s shape) map[string]int64 {
	r := s.build()
	var visits atomic.Int64
	var index quota.Index
	(*recommend.Index)(&index).Open(r.view).Index.Visits = &visits
	counts := map[string]int64{}
	questions := s.listQuestions()
	for _, name := range slices.Sorted(maps.Keys(questions)) {
		for range 2 { // the first time, the index has everything to read
			r.takeResult()
			view := r.view
			view.Records = view.Records.Counting(&visits)
			visits.Store(0)
			if err := questions[name](openAdviser(view, &index)); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		counts[name] = visits.Load()
	}
	return counts
}

// A question that walked through the cells would visit 20 times as many in the large registry. The small one has 300
// cells or more under each driver, since a comparison of two drivers stops at 256.
func TestAQuestionVisitsFewMoreCellsInALargeRegistry(t *testing.T) {
	t.Parallel()
	const small, large = 6, 120
	for name, s := range listShapes(small) {
		t.Run(name, func(t *testing.T) {
			inSmall := countVisits(t, s)
			for question, visits := range countVisits(t, listShapes(large)[name]) {
				if visits == 0 || visits > mostTimes(name, question)*inSmall[question] {
					t.Errorf("%s: %d visits, and %d in the small registry", question, visits, inSmall[question])
				}
			}
		})
	}
}

// mostTimes returns how many times as many cells a question may visit in the large registry.
func mostTimes(shape, question string) int64 {
	switch {
	case shape == "batches" && (question == "other size" || question == "max-seq-len"):
		return 10 // a length that was not swept is looked for at each batch size
	case question == "max-seq-len":
		return 4 // it also tries more sizes
	}
	return 3
}

// BenchmarkShapes asks registries of about 1,000 and 100,000 cells, each time after a result has arrived.
func BenchmarkShapes(b *testing.B) {
	for _, name := range slices.Sorted(maps.Keys(listShapes(1))) {
		for _, times := range []int{10, 1000} {
			b.Run(fmt.Sprintf("%s/times=%d", name, times), func(b *testing.B) { askInTurn(b, listShapes(times)[name]) })
		}
	}
}

func askInTurn(b *testing.B, s shape) {
	r := s.build()
	var index quota.Index
	questions := s.listQuestions()
	for _, name := range slices.Sorted(maps.Keys(questions)) {
		ask := func() {
			r.takeResult()
			if err := questions[name](openAdviser(r.view, &index)); err != nil {
				b.Fatal(err)
			}
		}
		b.Run(name, func(b *testing.B) {
			ask()
			for b.Loop() {
				ask()
			}
		})
	}
}
