package comparison

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	expandable = "expandable_segments:True"
	recipe     = expandable + ",max_split_size_mb:128"
	cardMiB    = 32_000
)

type option func(*registry.Record)

// cell is certified on a real card, with amounts in MiB and a predicted peak.
func cell(conf string, length int, boundary, peak proto.Bytes, options ...option) *registry.Record {
	found := proto.Boundary{Boundary: boundary * proto.MiB}
	rec := &registry.Record{Key: registry.Key{Origin: proto.OriginMeasured},
		Cell:       proto.Cell{GPU: "Test GPU", Driver: "1", SeqLen: length, Batch: 1, QuotaKind: proto.QuotaAllocator},
		Prediction: &proto.Prediction{PeakReserved: peak * proto.MiB},
		Settled:    &registry.Settlement{State: proto.CellCertified, Boundary: found}}
	rec.Runs = []registry.Run{{Kind: proto.TaskProbe, Quota: boundary * proto.MiB, Outcome: proto.OutcomePass,
		Card: proto.Card{Total: cardMiB * proto.MiB}}}
	if conf != "" {
		rec.Cell.Env = map[string]string{allocator.EnvConf: conf}
	}
	for _, apply := range options {
		apply(rec)
	}
	return rec
}

func took(seconds float64) option {
	return func(r *registry.Record) { r.Runs[0].Meters.ForwardSeconds = seconds }
}

func recorded(outside proto.Bytes, seconds float64) option {
	return func(r *registry.Record) {
		peak := r.Prediction.PeakReserved
		meters := proto.Meters{PeakReserved: &peak, ProcessPeak: new(peak + outside*proto.MiB), ForwardSeconds: seconds}
		r.Runs = append(r.Runs, registry.Run{Kind: proto.TaskRecord, Outcome: proto.OutcomePass, Meters: meters})
	}
}

func failed(outcome proto.Outcome) option {
	return func(r *registry.Record) {
		r.Prediction = nil
		r.Settled = &registry.Settlement{State: proto.CellFailed}
		r.Runs[0].Kind = proto.TaskRecord
		r.Runs[0].Outcome = outcome
	}
}

func eager(r *registry.Record)     { r.Cell.Env = map[string]string{"CUDA_MODULE_LOADING": "EAGER"} }
func simulated(r *registry.Record) { r.Key.Origin = proto.OriginSimulated }
func chunked(r *registry.Record)   { r.Cell.ChunkSize = 64 }
func newDriver(r *registry.Record) { r.Cell.Driver = "2" }

func floored(r *registry.Record) {
	r.Search.Min = r.Settled.Boundary.Boundary
	r.Settled.State = proto.CellBisected
}

func TestComparisons(t *testing.T) {
	for name, c := range map[string]struct {
		cells []*registry.Record
		// rows are those after the baseline's.
		rows    []string
		summary string
	}{
		"the article's settings": {
			[]*registry.Record{
				cell(recipe, 1, 9000, 31_900, took(2)), cell(recipe, 2, 18_000, 780_000, took(6)),
				cell(expandable, 1, 9000, 9500, took(1)), cell(expandable, 2, 18_000, 19_000),
				cell("", 1, 10_000, 11_000, took(1)), cell("", 2, 20_000, 24_000, took(3))},
			[]string{
				expandable + " | -2000 to -1000 MiB (-10.0 %) | -5000 to -1500 MiB (-18.6 %) | +0 % at the boundary",
				recipe + " | -2000 to -1000 MiB (-10.0 %) | +8000 to +20900 MiB (+82.6 %), fills the card | " +
					"+100 % at the boundary"},
			`The job needs least under "` + expandable + `", 10.0 % less than under the default settings; ` +
				`without a cap, the cache fills the card under "` + recipe + `".`},
		"a cache that grows, on a card that it cannot fill": {
			[]*registry.Record{cell("", 1, 1000, 1100), cell(recipe, 1, 900, 7700)},
			[]string{recipe + " | -100 MiB (-10.0 %) | +6600 MiB (+600.0 %)"},
			`The job needs least under "` + recipe + `", 10.0 % less than under the default settings; ` +
				`without a cap, the job takes over twice what it needs under "` + recipe + `".`},
		"no gain, and simulated times": {
			[]*registry.Record{cell("", 1, 100, 200, took(1), simulated),
				cell(recipe, 1, 100, 200, took(2), simulated)},
			[]string{recipe + " | same | same"},
			"No settings need less than the default settings."},
		"a gain at most sizes": {
			[]*registry.Record{cell("", 1, 100, 0), cell("", 2, 900, 0), cell("", 1, 110, 0, chunked),
				cell("", 2, 490, 0, chunked)},
			[]string{"chunk 64 | -410 to +10 MiB (-40.0 %) | not measured"},
			`The job needs least under "chunk 64", 40.0 % less than under the default settings overall ` +
				"but more in 1 of 2 cells."},
		"a lower boundary, but more outside the allocator": {
			[]*registry.Record{cell("", 1, 1000, 1200, recorded(700, 2)),
				cell("", 1, 900, 1200, eager, recorded(1700, 3))},
			[]string{"CUDA_MODULE_LOADING=EAGER | -100 MiB (-10.0 %) | same | +1000 MiB | +50 % without a cap"},
			"No settings need less than the default settings."},
		"fitting at more sizes wins": {
			[]*registry.Record{cell("", 1, 100, 200), cell("", 2, 0, 0, failed(proto.OutcomeOOMQuota)),
				cell(recipe, 1, 110, 200), cell(recipe, 2, 30_000, 31_900)},
			[]string{recipe + " | +10 MiB (+10.0 %) | same"},
			`The job needs least under "` + recipe + `"; ` +
				"some sizes that work with other settings fail under the default settings."},
		"a crash says nothing of memory": {
			[]*registry.Record{cell("", 1, 100, 200), cell("", 2, 300, 400),
				cell(recipe, 1, 50, 200), cell(recipe, 2, 0, 0, failed(proto.OutcomeCrash))},
			[]string{recipe + " | -50 MiB (-50.0 %), 1 cell failed | same"},
			`The job needs least under "` + recipe + `", 50.0 % less than under the default settings; ` +
				`some sizes that work with other settings fail under "` + recipe + `".`},
		"other sizes, other drivers and quota.min are not compared": {
			[]*registry.Record{cell("", 1, 100, 0), cell("", 3, 500, 0),
				cell(recipe, 2, 50, 0), cell(recipe, 1, 50, 0, newDriver), cell(recipe, 3, 400, 0, floored)},
			[]string{recipe + " | not measured | not measured"},
			"No size has a boundary under all settings, so none is known to need least."},
	} {
		t.Run(name, func(t *testing.T) {
			got := ofCells(c.cells)
			if len(got) != 1 || got[0].Summary != c.summary {
				t.Fatalf("got %+v\nwant the summary %s", got, c.summary)
			}
			var rows []string
			for _, row := range Tabulate(got[0]).Rows[1:] {
				rows = append(rows, strings.Join(row, " | "))
			}
			if !slices.Equal(rows, c.rows) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(rows, "\n"), strings.Join(c.rows, "\n"))
			}
			_, err := json.Marshal(got)
			slices.Reverse(c.cells)
			if err != nil || !reflect.DeepEqual(got, ofCells(c.cells)) {
				t.Errorf("it cannot be encoded, or depends on the order of the cells: %v", err)
			}
		})
	}
}

func TestEachGPUModelIsComparedByItself(t *testing.T) {
	other := func(r *registry.Record) { r.Cell.GPU = "Other GPU" }
	got := ofCells([]*registry.Record{cell("", 1, 100, 0), cell(recipe, 1, 90, 0), cell(recipe, 1, 50, 0, other)})
	if len(got) != 1 || got[0].Settings[1].Boundary.Lowest != -10*proto.MiB || !got[0].Settings[1].NeedsLeast {
		t.Errorf("%+v", got)
	}
}
