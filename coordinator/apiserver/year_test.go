//go:build nightly

package apiserver_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/web"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const groupsOfAYear = 100

// certify commits a cell's recording, its two test runs and its boundary.
func (c *cluster) certify(each proto.Cell) proto.TaskID {
	digest := proto.Digest(strings.Repeat("a", 64))
	need := reserved(each.SeqLen, 1).RoundUp(proto.DefaultStep)
	task := c.record(proto.OriginMeasured, each, digest)
	c.probe(proto.OriginMeasured, each, need, proto.OutcomePass, digest)
	c.probe(proto.OriginMeasured, each, need-proto.DefaultStep, proto.OutcomeOOMQuota, digest)
	boundary := proto.Boundary{Boundary: need, LowestPass: need, BandsKnown: true}
	c.settle(proto.OriginMeasured, each, registry.Settlement{State: proto.CellCertified, Boundary: boundary})
	return task.ID
}

func nameNight(night int) proto.MatrixID { return proto.MatrixID(fmt.Sprint("nightly-", night)) }

// sweepNight commits what a leader does when it measures two cells of each group again, with the same results.
func (c *cluster) sweepNight(night int) {
	var cells []proto.Cell
	for group := range groupsOfAYear {
		inGroup := func(each *proto.Cell) { each.ChunkSize = group }
		cells = append(cells, cell(shortest, inGroup), cell(longest, inGroup))
	}
	c.apply(registry.Command{AddSweep: &registry.AddSweep{ID: nameNight(night), Name: "nightly", Cells: cells,
		Origin: proto.OriginMeasured, Source: "matrix", Remeasure: night > 0, MergeEqual: night > 0,
		Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}}})
	for i := 0; i < len(cells); i += 2 {
		evidence := []proto.TaskID{c.certify(cells[i]), c.certify(cells[i+1])}
		record := c.machine.View().Records.Get(registry.KeyOfTask(evidence[0]))
		formula := proto.Coefficients{Group: record.Group(), QuotaKind: proto.QuotaAllocator,
			Origin: proto.OriginMeasured, Target: proto.TargetCap,
			Terms:  []proto.Term{{Name: "fixed", Value: float64(reserved(longest, 1))}},
			Model:  []byte(`{"checked":{"verdict":"untested"}}`),
			Domain: proto.Domain{SeqLen: proto.Range{shortest, longest}, Batch: proto.Range{1, 1}}}
		c.apply(registry.Command{SetCoefficients: &registry.SetCoefficients{Key: registry.KeyOf(formula),
			Models: []proto.Coefficients{formula}, Evidence: evidence, OneSeries: true}})
	}
	if night > 0 {
		stack := proto.Stack{GPU: card, Driver: cells[0].Driver}
		verdict := proto.SweepVerdict{Base: nameNight(night - 1), From: stack, To: stack, Verdict: proto.VerdictSame}
		c.apply(registry.Command{SetVerdict: &registry.SetVerdict{ID: nameNight(night), Verdict: verdict}})
	}
}

// describeCost measures a coordinator that has just started. The times are those of a second request.
func (c *cluster) describeCost() string {
	server := c.serve("n1", func(handler http.Handler) http.Handler {
		noBuiltIn := func() (*api.Client, error) { return nil, http.ErrNotSupported }
		site, err := web.New(handler, noBuiltIn, slog.New(slog.DiscardHandler))
		if err != nil {
			c.Fatal(err)
		}
		return site
	})
	defer server.Close()
	timeOf := func(paths ...string) time.Duration {
		began := time.Now()
		for _, path := range paths {
			if got := c.request("GET", server.URL+path, ""); got.status != http.StatusOK {
				c.Fatalf("%s: %d %.300s", path, got.status, got.body)
			}
		}
		return time.Since(began).Round(time.Millisecond)
	}
	firstList := timeOf("/v1/sweeps", "/v1/rollouts")
	list := timeOf("/v1/sweeps", "/v1/rollouts")
	home := min(timeOf("/"), timeOf("/"))
	c.wantRollouts(c.client(server))
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	var backup bytes.Buffer
	if err := c.machine.View().WriteBackup(&backup); err != nil {
		c.Fatal(err)
	}
	return fmt.Sprintf("backup %d KiB, heap %d MiB, matrix list %s (the first %s), Home %s",
		backup.Len()>>10, memory.HeapAlloc>>20, list, firstList, home)
}

// With -v, this prints what a simulated year costs. A tidy fleet removes the sweep of the night before.
func TestAYearOfQuietNights(t *testing.T) {
	for _, tidy := range []bool{true, false} {
		t.Run(fmt.Sprint("tidy=", tidy), func(t *testing.T) {
			c := newCluster(t)
			for night := range 365 {
				c.sweepNight(night)
				if tidy && night > 0 {
					before := []proto.MatrixID{nameNight(night - 1)}
					removal := registry.Retract{Seen: c.index, Sweeps: before, KeepResults: true}
					c.apply(registry.Command{Retract: &removal})
				}
				if night+1 == 30 || night+1 == 365 {
					t.Logf("after %d nights: %s", night+1, c.describeCost())
				}
			}
			if view := c.machine.View(); len(view.Coefficients) != groupsOfAYear || len(view.History) > 0 {
				t.Errorf("%d groups have formulas, and %d have earlier ones", len(view.Coefficients), len(view.History))
			}
		})
	}
}
