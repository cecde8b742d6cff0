package histories

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// changeNodes lets nodes come or go, or has agents of release 0.6.0 measure a matrix.
func (h *history) changeNodes(matrix string) string {
	context := pick(h, 0, 300*proto.MiB, toyfleet.Firmware)
	switch kind := pick(h, "spot nodes", "spot nodes", "busy node", "old agents"); kind {
	case "spot nodes":
		h.visit(context, pick(h, 1, 4))
		return fmt.Sprintf("%s with %s, up to %s", kind, context, h.GPUs[len(h.GPUs)-1].ID)
	case "busy node": // it goes straight into production, so its agent never measures it
		g := h.Add(sim.Driver)
		g.Odd.Context = context
		g.NoBaseline = true
		g.Busy = true
		return fmt.Sprintf("%s %s with %s", kind, g.ID, context)
	default:
		h.measureAsRelease060(matrix)
		return kind + " measure " + matrix
	}
}

// visit lets some spot nodes come and go, one at a time.
func (h *history) visit(context proto.Bytes, nodes int) {
	for range nodes {
		spot := h.Add(sim.Driver)
		spot.Odd.Context = context
		h.rest()
		h.wantCoveredOrNamed()
		h.Leave(spot)
	}
}

// measureAsRelease060 measures a matrix again, with runs that show no baseline.
func (h *history) measureAsRelease060(matrix string) {
	idle := lists.Keep(h.GPUs, func(g *toyfleet.GPU) bool { return !g.Busy })
	setOld := func(old bool) {
		for _, g := range idle {
			g.NoBaseline = old
			g.HidesContext = old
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
	for _, g := range h.GPUs {
		g.NoBaseline = false
		g.Busy = false
		if g.Offline {
			gone = append(gone, g.ID)
		}
	}
	h.GPUs = h.Online()
	h.Departed = nil
	_, err := h.Leader.Forget(h.T.Context(), gone)
	h.Must(err)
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
		q := toyfleet.QuestionAbout(length)
		q.GPU = sim.GPU
		q.Torch = sim.Config{Odd: sim.Oddities{Torch: installed}}.Torch()
		a, err := h.FullAdviser().Recommend(q)
		if err != nil || a.Torch != q.Torch { // an answer from another version says that it is not verified
			continue
		}
		for _, g := range h.GPUs {
			need := needs[length] + g.ContextOffset + g.Odd.Context
			isNamed := slices.ContainsFunc(a.NotCoveredGPUs, func(u proto.UncoveredGPU) bool { return u.Agent == g.ID })
			if g.Model == "" && a.Reserve < need && !isNamed {
				h.failf("under torch %s, %s needs %s and gets %s: %q", q.Torch, g.ID, need, a.Reserve, a.NotCovered())
			}
		}
	}
}

// wantOnlineMajoritiesCovered fails if most online GPUs of a model and driver are alike, and yet are set aside.
func (h *history) wantOnlineMajoritiesCovered() {
	measured := lists.Keep(h.Online(), func(g *toyfleet.GPU) bool { return !g.Busy })
	modelAndDriver := func(g *toyfleet.GPU) [2]string { return [2]string{g.Model, g.Driver} }
	for _, pool := range lists.Group(h.Online(), modelAndDriver) {
		for _, alike := range lists.Group(pool, func(g *toyfleet.GPU) sim.Oddities { return g.Odd }) {
			alike = lists.Keep(alike, func(g *toyfleet.GPU) bool { return slices.Contains(measured, g) })
			if 2*len(alike) > len(pool) && h.Verdict(alike[0]).SetAside {
				h.failf("%s is like most online GPUs, and its verdict is %+v", alike[0].ID, h.Verdict(alike[0]))
			}
		}
	}
}
