package revision_test

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// fleetOf returns a view with so many groups under driver 1, and one GPU for each of the drivers.
func fleetOf(groups int, vary func(*proto.Cell, int), drivers []string) registry.View {
	v := registry.New().View()
	v.Members["a"] = registry.Member{ID: "a", CommandVersion: registry.NewestCommandVersion()}
	for _, driver := range drivers {
		id := proto.AgentID("gpu-" + driver)
		v.Inventory.GPUs[id] = &registry.GPU{Sighting: registry.Sighting{ID: id, Origin: proto.OriginMeasured, Online: true,
			Stack: proto.Stack{GPU: "H200", Driver: driver}, Card: proto.Card{Total: 100 * proto.GiB}}}
	}
	for i := range groups {
		cell := proto.Cell{Workload: proto.Workload{Name: "job"}, GPU: "H200", Driver: "1", SeqLen: 100, Batch: 1, QuotaKind: proto.QuotaAllocator, Env: map[string]string{}}
		vary(&cell, i)
		run := registry.Run{Kind: proto.TaskRecord, Outcome: proto.OutcomePass, Index: 1, Card: proto.Card{Total: 100 * proto.GiB},
			Meters: proto.Meters{PeakReserved: new(proto.GiB), ProcessPeak: new(2 * proto.GiB)}}
		r := &registry.Record{Key: registry.Key{Origin: proto.OriginMeasured, Cell: cell.ID()}, Cell: cell, Runs: []registry.Run{run},
			Settled: &registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: proto.GiB}}}
		set := &registry.CoefficientSet{Key: registry.GroupOf(r), Revision: 1, Index: 2}
		for _, target := range []string{proto.TargetCap, proto.TargetReserve} {
			set.Models = append(set.Models, proto.Coefficients{Group: r.Group(), QuotaKind: cell.QuotaKind, Origin: r.Key.Origin, Target: target,
				Terms: []proto.Term{{Name: "fixed", Value: float64(proto.GiB)}}, Domain: proto.Domain{SeqLen: proto.Range{1, 100}, Batch: proto.Range{1, 1}}})
		}
		v.Records, v.Coefficients[set.Key] = v.Records.With(r), set
	}
	return v
}

// BenchmarkDue looks at all formulas, as the leader does when the GPUs change. The time per group must not grow with the groups.
func BenchmarkDue(b *testing.B) {
	for name, vary := range map[string]func(*proto.Cell, int){
		"workloads": func(c *proto.Cell, i int) { c.Workload.Name = fmt.Sprint("job", i) },
		"chunks":    func(c *proto.Cell, i int) { c.ChunkSize = i },
		"params":    func(c *proto.Cell, i int) { c.Workload.Params = map[string]string{"layers": fmt.Sprint(i)} },
		"settings":  func(c *proto.Cell, i int) { c.Env["PYTORCH_CUDA_ALLOC_CONF"] = fmt.Sprint("max_split_size_mb:", 100+i) },
	} {
		for _, drivers := range [][]string{{"1"}, {"1", "2"}} {
			for _, groups := range []int{100, 1000} {
				b.Run(fmt.Sprintf("%s/drivers=%d/groups=%d", name, len(drivers), groups), func(b *testing.B) {
					view := fleetOf(groups, vary, drivers)
					for b.Loop() {
						book := revision.Open(view, &quota.Index{})
						if due := book.Due(book.Families(view.GroupKeys())); len(due) != groups {
							b.Fatalf("%d revisions are due", len(due))
						}
					}
					b.ReportMetric(b.Elapsed().Seconds()*1e6/float64(b.N*groups), "µs/group")
				})
			}
		}
	}
}
