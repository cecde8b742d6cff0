//go:build long

package toyfleet

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/agent/sim"
)

// document is a part of a matrix file.
type document = map[string]any

// drawer draws matrices from every documented key. Its values are those that a simulated H200 can run.
type drawer struct{ *rand.Rand }

func (d drawer) oneOf(values ...any) any { return values[d.IntN(len(values))] }

func (d drawer) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d drawer) between(low, high int) int { return low + d.IntN(high-low+1) }

// drawTeams returns the matrices of two teams that run the same job with the same allocator settings.
func drawTeams(seed uint64) (first, second document) {
	d := drawer{rand.New(rand.NewPCG(seed, 87))}
	workload := document{"name": "esmfold", "params": d.oneOf(document{}, document{}, document{"recycles": 0},
		document{"stem": "float32"}, document{"stem": "float16", "convert": "gpu"})}
	if d.oneIn(5) {
		workload = document{"name": "esmfold2", "params": document{"recycles": d.between(0, 1)}}
	}
	chunkSize := d.oneOf(0, 0, 0, 64, 128)
	env := d.oneOf(document{}, document{}, document{}, document{"CUDA_MODULE_LOADING": "EAGER"},
		allocatorConf("expandable_segments:True"), allocatorConf("max_split_size_mb:512"),
		allocatorConf("roundup_power2_divisions:4"))
	drivers := d.oneOf(sim.Driver, sim.Driver, "installed")
	draw := func(name string) document {
		axes := document{"chunk_size": chunkSize, "env": []any{env}, "driver": drivers}
		matrix := document{"apiVersion": "oomfleet/v1", "name": name, "workload": workload, "axes": axes,
			"target": document{"gpu": d.oneOf("installed", "H200", sim.GPU)}, "limits": document{"max_cells": 1000},
			"quota": d.drawQuota(), "search": d.drawSearch()}
		d.drawSizes(matrix, axes)
		if d.oneIn(6) {
			axes["driver"] = "installed" // a policy for fixed drivers is refused
			matrix["rollout"] = document{"on": "new-stack", "max_per_day": 2, "spot_check": "7d", "margin": "32MiB",
				"confidence": 0.9, "repeat": 1}
		}
		return matrix
	}
	return draw("team-a"), draw("team-b")
}

func allocatorConf(value string) document { return document{"PYTORCH_CUDA_ALLOC_CONF": value} }

// drawSizes sets the lengths and batch sizes, and the rules that depend on them.
func (d drawer) drawSizes(matrix, axes document) {
	shortest := d.between(32, 300)
	lengths := []int{shortest}
	step := d.oneOf(1, 2, 8, 16, 50, 128).(int)
	for range d.between(1, min(15, 400/step)) {
		lengths = append(lengths, slices.Max(lengths)+step)
	}
	axes["seq_len"] = fmt.Sprintf("%d..%d step %d", shortest, slices.Max(lengths), step)
	if d.oneIn(3) {
		axes["seq_len"] = []int{shortest, shortest + d.between(1, 100), shortest + d.between(101, 300)}
	}
	batches := d.oneOf([]int{1}, []int{1}, []int{1, 2}, []int{2, 3, 4}, []int{1, 4}).([]int)
	axes["batch"] = batches
	if len(batches) > 1 && d.oneIn(3) {
		matrix["exclude"] = []any{document{"seq_len": shortest, "batch": batches[1]}}
	}
	if d.oneIn(6) { // the second does not fit the card, unless it is chunked
		matrix["include"] = []any{document{"seq_len": d.oneOf(31, 1700), "batch": 1}}
	}
}

func (d drawer) drawQuota() document {
	quota := document{"kind": d.oneOf("allocator", "allocator", "allocator", "allocator", "device", "process")}
	if d.oneIn(3) {
		quota["min"] = d.oneOf("4GiB", "10GiB", "16GiB")
	}
	if d.oneIn(5) {
		quota["max"] = d.oneOf("20GiB", "40GiB")
	}
	if d.oneIn(3) {
		quota["step"] = d.oneOf("64MiB", "1GiB")
	}
	return quota
}

func (d drawer) drawSearch() document {
	if d.oneIn(6) {
		return document{"strategy": "bisect", "checks": d.oneOf(0, 24)}
	}
	certify := d.oneOf("edges", "all", "sample 30%", "none", "none")
	return document{"strategy": "predict", "certify": certify, "checks": d.oneOf(0, 4, 24)}
}
