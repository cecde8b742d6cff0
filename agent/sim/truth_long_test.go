//go:build long

package sim

import (
	"fmt"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// TestTruthIsWhatRunsComeTo holds the truth of cells of every kind against runs
// at both sides of each of its edges, and at quotas between.
func TestTruthIsWhatRunsComeTo(t *testing.T) {
	expandable, split := "expandable_segments:True", "max_split_size_mb:128"
	for _, c := range []struct {
		seqLen, chunk int
		conf, quota   string
		kind          DeviationKind
	}{
		{512, 64, "", "allocator", ""}, {352, 0, split, "allocator", ""}, {384, 0, expandable, "allocator", ""}, {448, 0, "", "device", ""},
		{512, 64, "", "allocator", DeviateAdaptive}, {576, 64, "", "device", DeviateAdaptive}, {352, 0, split, "allocator", DeviateAdaptive},
		{512, 64, "", "allocator", DeviateExtra}, {384, 0, expandable, "allocator", DeviateExtra}, {352, 0, split, "process", DeviateExtra},
		{512, 64, expandable, "allocator", ""}, {384, 0, expandable, "allocator", DeviateOrder}, {512, 64, "", "allocator", DeviateOrder},
		{256, 0, "garbage_collection_threshold:0.9", "allocator", ""},
	} {
		t.Run(fmt.Sprintf("L%d c%d %s %s %s", c.seqLen, c.chunk, c.conf, c.quota, c.kind), func(t *testing.T) {
			var cfg Config
			if c.kind != "" {
				cfg.Deviations = Deviations{Seed: 3, Share: 1, Kinds: []DeviationKind{c.kind}}
			}
			req := request(c.seqLen, 1, c.chunk)
			req.QuotaKind = c.quota
			if c.conf != "" {
				req.Env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": c.conf}
			}
			truth, err := TruthOf(cfg, cellOf(req))
			if err != nil {
				t.Fatal(err)
			}
			if truth.Deviation.Kind != c.kind {
				t.Fatalf("it deviates by %+v", truth.Deviation)
			}
			for quota, run := range asked(truth) {
				req.ID, req.QuotaBytes = fmt.Sprintf("s-cell-%d.1.%d", run, run), int64(quota)
				way := truth.ways[0]
				if len(truth.ways) > 1 {
					way = truth.ways[cfg.Deviations.variantOf(req, fmt.Sprintf("s-cell-%d.1", run))]
				}
				pass := simulate(t, cfg, req).done != nil
				if want := way.passes(quota, truth.step); pass != want {
					t.Errorf("at %v the run passed: %v, the truth says %v", quota, pass, want)
				}
				if every, any := truth.Passes(quota); every && !pass || pass && !any {
					t.Errorf("at %v the run passed: %v, the truth says every %v, any %v", quota, pass, every, any)
				}
			}
		})
	}
}

// TestTruthOfPlainCellsIsTheSweeps: two ways to the same map.
func TestTruthOfPlainCellsIsTheSweeps(t *testing.T) {
	for _, shape := range [][2]int{{512, 64}, {352, 0}} {
		for _, conf := range []string{"", "expandable_segments:True", "max_split_size_mb:128"} {
			req := request(shape[0], 1, shape[1])
			req.Env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": conf}
			truth, err := TruthOf(Config{}, cellOf(req))
			if err != nil {
				t.Fatal(err)
			}
			r, _, err := runOf(shape[0], 1, shape[1])
			if err != nil {
				t.Fatal(err)
			}
			settings, err := allocator.SettingsFromEnv(req.Env)
			if err != nil {
				t.Fatal(err)
			}
			swept, err := allocator.Sweep(r.events, allocator.SweepOptions{Settings: settings})
			if err != nil {
				t.Fatal(err)
			}
			var bands []proto.Band
			for _, b := range swept.FailBands {
				bands = append(bands, proto.Band{From: proto.Bytes(b.From), To: proto.Bytes(b.To)})
			}
			if got := truth.Boundary(); int64(got) != swept.Boundary || !slices.Equal(truth.FailBands(), bands) {
				t.Errorf("L%d c%d %s: boundary %v, bands %v; the sweep has %v, %v", shape[0], shape[1], conf, got, truth.FailBands(),
					proto.Bytes(swept.Boundary), bands)
			}
		}
	}
}
