package coordinator

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (h *history) online() []*rigGPU {
	return lists.Keep(h.gpus, func(g *rigGPU) bool { return !g.offline })
}

// changeNodes lets nodes come or go, or has agents of release 0.6.0 measure a matrix.
func (h *history) changeNodes(matrix string) string {
	context := pick(h, 0, 300*proto.MiB, firmware)
	switch kind := pick(h, "spot nodes", "spot nodes", "busy node", "old agents"); kind {
	case "spot nodes":
		h.visit(context, pick(h, 1, 4))
		return fmt.Sprintf("%s with %s, up to %s", kind, context, h.gpus[len(h.gpus)-1].id)
	case "busy node": // it goes straight into production, so its agent never measures it
		g := h.add(sim.Driver)
		g.Odd.Context = context
		g.noBaseline = true
		g.busy = true
		return fmt.Sprintf("%s %s with %s", kind, g.id, context)
	default:
		h.measureAsRelease060(matrix)
		return kind + " measure " + matrix
	}
}

// visit lets some spot nodes come and go, one at a time.
func (h *history) visit(context proto.Bytes, nodes int) {
	for range nodes {
		spot := h.add(sim.Driver)
		spot.Odd.Context = context
		h.rest()
		h.wantCoveredOrNamed()
		h.leave(spot)
	}
}

// measureAsRelease060 measures a matrix again, with runs that show no baseline.
func (h *history) measureAsRelease060(matrix string) {
	idle := lists.Keep(h.gpus, func(g *rigGPU) bool { return !g.busy })
	setOld := func(old bool) {
		for _, g := range idle {
			g.noBaseline = old
			g.hidesContext = old
		}
	}
	setOld(true)
	h.sweepOne(matrix, true)
	h.rest()
	setOld(false)
}

// endVisits forgets the spot nodes, and lets the busy nodes go idle.
func (h *history) endVisits() {
	var gone []proto.AgentID
	for _, g := range h.gpus {
		g.noBaseline = false
		g.busy = false
		if g.offline {
			gone = append(gone, g.id)
		}
	}
	h.gpus = h.online()
	h.signedOff = nil
	_, err := h.c.Forget(h.t.Context(), gone)
	h.must(err)
}

// keepOfflineGPUs copies the offline GPUs of an inventory. If there is one, all GPUs keep their standings too.
func keepOfflineGPUs(from, to registry.Inventory) {
	hasOffline := false
	for id, gpu := range from.GPUs {
		if !gpu.Online {
			to.GPUs[id] = &registry.GPU{Sighting: gpu.Sighting}
			hasOffline = true
		}
	}
	for id, gpu := range to.GPUs {
		if hasOffline {
			gpu.Standing = from.GPUs[id].Standing
		}
	}
}

// wantNamedTorchCovered asks for a job that brings its own torch. It may run on any GPU, whatever its agent has.
func (h *history) wantNamedTorchCovered() {
	const length = 64
	for installed, needs := range h.needs {
		q := questionAbout(length)
		q.GPU = sim.GPU
		q.Torch = sim.Config{Odd: sim.Oddities{Torch: installed}}.Torch()
		a, err := h.fullAdviser().Recommend(q)
		if err != nil || a.Torch != q.Torch { // an answer from another version says that it is not verified
			continue
		}
		for _, g := range h.gpus {
			need := needs[length] + g.ContextOffset + g.Odd.Context
			isNamed := slices.ContainsFunc(a.NotCoveredGPUs, func(u proto.UncoveredGPU) bool { return u.Agent == g.id })
			if g.model == "" && a.Card < need && !isNamed {
				h.failf("under torch %s, %s needs %s and gets %s: %q", q.Torch, g.id, need, a.Card, a.NotCovered)
			}
		}
	}
}

// wantOnlineMajoritiesCovered fails if most online GPUs of a model and driver are alike, and yet are set aside.
func (h *history) wantOnlineMajoritiesCovered() {
	measured := lists.Keep(h.online(), func(g *rigGPU) bool { return !g.busy })
	modelAndDriver := func(g *rigGPU) [2]string { return [2]string{g.model, g.Driver} }
	for _, pool := range lists.Group(h.online(), modelAndDriver) {
		for _, alike := range lists.Group(pool, func(g *rigGPU) sim.Oddities { return g.Odd }) {
			alike = lists.Keep(alike, func(g *rigGPU) bool { return slices.Contains(measured, g) })
			if 2*len(alike) > len(pool) && h.verdict(alike[0]).SetAside {
				h.failf("%s is like most online GPUs, and its verdict is %+v", alike[0].id, h.verdict(alike[0]))
			}
		}
	}
}
