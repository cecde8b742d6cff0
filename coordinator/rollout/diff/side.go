package diff

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// ErrInput is returned when two sweeps cannot be compared as they were named;
// the text says what to do.
var ErrInput = errors.New("cannot be compared")

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInput, fmt.Sprintf(format, args...))
}

// Side is one of two sweeps: its status document and, where it has several
// GPU models or drivers, the one that is meant.
type Side struct {
	// Name is what people call it: a sweep's id, or a file.
	Name   string
	Report proto.Report
	// GPU may be a short name, like H200.
	GPU    string
	Driver string
	// Torch chooses the recordings of one torch among those of the same cells;
	// empty is all. A cell's boundary is then left out: it is not told apart by
	// torch.
	Torch string
	// The rest is what only a fleet knows. Size returns what it hands out for a cell, and Longest the
	// longest input with that cell's settings that fits the card, or 0.
	Size     func(proto.CellReport) (Size, bool)
	Longest  func(proto.CellReport) int
	Hosts    []string
	Finished time.Time
	// OddHosts is set if all runs were on GPUs that differ from the others. It names their hosts.
	OddHosts []string
	// NotCovered names the GPUs on which the fleet's answers for these cells may be too low.
	NotCovered []string
	// Agents are all GPUs that the fleet knows, online or not.
	Agents []proto.AgentInfo
}

// key is what pairs a cell with one of another stack.
type key struct {
	workload, env        string
	chunk, seqLen, batch int
}

func keyOf(c proto.CellReport) key {
	job := c.Workload.WithoutVersion()
	return key{workload: job.Name + "\x00" + proto.EnvString(job.Params), env: fmt.Sprintf("%q", c.Env),
		chunk: c.ChunkSize, seqLen: c.SeqLen, batch: c.Batch}
}

// side is a Side that was found good.
type side struct {
	Side
	origin proto.Origin
	kind   proto.QuotaKind
	step   proto.Bytes
	stack  Stack
	cells  map[key]proto.CellReport
}

// check finds the one stack of a side, and refuses what has several of
// anything that must not be mixed.
func check(s Side) (side, error) {
	out := side{Side: s, cells: map[key]proto.CellReport{}}
	chosen, err := s.choose()
	if err != nil {
		return out, err
	}
	for _, c := range chosen {
		if err := out.take(c); err != nil {
			return out, err
		}
	}
	if len(out.cells) == 0 {
		return out, refuse("%s has no recording made with torch %s", s.Name, s.Torch)
	}
	first := chosen[0]
	out.stack.Sweep, out.stack.GPU, out.stack.Driver = s.Report.Matrix, first.GPU, first.Driver
	return out, nil
}

// choose returns the cells of the side's GPU model and driver.
func (s Side) choose() ([]proto.CellReport, error) {
	r, models := s.Report, GPUs(s.Report)
	if s.GPU != "" {
		r = OnGPU(r, s.GPU)
	}
	drivers := Drivers(r)
	if s.Driver != "" {
		r.Cells = slices.DeleteFunc(slices.Clone(r.Cells), func(c proto.CellReport) bool { return c.Driver != s.Driver })
	}
	// One model of a sweep can be compared while the others still run.
	inWork := func(c proto.CellReport) bool {
		return !settled(c.State) || c.State == proto.CellPredicted && c.Boundary.Boundary == 0
	}
	switch {
	case r.State == "running" && (len(models) < 2 || slices.ContainsFunc(r.Cells, inWork)):
		return nil, refuse("%s has not finished yet (%d of %d cells); wait for it with: fleetctl matrix status %s --wait", s.Name, r.Counts.Settled(), r.Counts.Total, s.Name)
	case len(models) == 0:
		return nil, refuse("%s has no cells", s.Name)
	case len(drivers) == 0:
		return nil, refuse("%s has no GPU %s; it has %s", s.Name, s.GPU, strings.Join(models, ", "))
	case len(r.Cells) == 0:
		return nil, refuse("%s has no driver %s; it has %s", s.Name, s.Driver, strings.Join(drivers, ", "))
	case len(GPUs(r)) > 1:
		return nil, refuse("%s has cells of several GPU models (%s); name the one to compare with --gpu", s.Name, strings.Join(GPUs(r), ", "))
	case len(Drivers(r)) > 1:
		return nil, refuse("%s has cells of the drivers %s; name the ones to compare: --driver X --driver Y", s.Name, strings.Join(drivers, ", "))
	}
	return r.Cells, nil
}

// GPUs are the GPU models of a report, sorted.
func GPUs(r proto.Report) []string {
	return lists.Distinct(r.Cells, func(c proto.CellReport) string { return c.GPU })
}

// OnGPU returns a report with only the cells of one GPU model, which may have a short name.
func OnGPU(r proto.Report, gpu string) proto.Report {
	models := GPUs(r)
	if slices.Contains(models, gpu) {
		models = []string{gpu}
	}
	models = slices.DeleteFunc(models, func(model string) bool { return !cards.SameGPU(gpu, model) })
	r.Cells = slices.DeleteFunc(slices.Clone(r.Cells), func(c proto.CellReport) bool { return !slices.Contains(models, c.GPU) })
	return r
}

// take adds a cell to a side.
func (s *side) take(c proto.CellReport) error {
	step := cmp.Or(c.Step, proto.DefaultStep)
	if len(s.cells) == 0 {
		s.origin, s.kind, s.step = c.Origin, c.QuotaKind, step
	}
	k := keyOf(c)
	switch _, twice := s.cells[k]; {
	case c.Origin != s.origin:
		return refuse("%s mixes %s and %s results", s.Name, s.origin, c.Origin)
	case c.QuotaKind != s.kind:
		return refuse("%s mixes boundaries of %s and %s quotas", s.Name, s.kind, c.QuotaKind)
	case step != s.step:
		return refuse("%s mixes boundaries that were searched in steps of %v and %v (quota.step)", s.Name, s.step, step)
	case twice:
		return refuse("%s holds %s twice", s.Name, nameOf(c))
	case !settled(c.State):
		return refuse("%s has not finished yet: %s is %s", s.Name, nameOf(c), c.State)
	}
	if s.Torch != "" {
		c.Recordings = slices.DeleteFunc(slices.Clone(c.Recordings), func(r proto.Recording) bool { return r.Torch != s.Torch })
		c.PeakAllocated, c.PeakReserved, c.ProcessPeak, c.Boundary = 0, 0, 0, proto.Boundary{}
		if len(c.Recordings) == 0 {
			return nil
		}
	}
	s.cells[k] = c
	if c.Stack != nil && s.stack.Torch == "" {
		s.stack.CUDA, s.stack.Torch = c.Stack.CUDA, c.Stack.Torch
	}
	for _, r := range c.Recordings {
		s.stack.CUDA, s.stack.Torch = r.CUDA, r.Torch
	}
	return nil
}

// settled reports whether a state is final in a document of a sweep that does
// not run any more.
func settled(state proto.CellState) bool {
	return slices.Contains([]proto.CellState{proto.CellCertified, proto.CellPredicted, proto.CellBisected, proto.CellAdaptive, proto.CellFailed, proto.CellCancelled}, state)
}

// IsVirtual reports whether a driver is that of a virtual GPU.
func IsVirtual(driver string) bool { return proto.GPUKindOf(driver) == proto.GPUVirtual }

// isForecast reports whether real cards are compared with a virtual one. No other origins may be compared.
func isForecast(before, after side) bool {
	return before.origin == proto.OriginMeasured && after.origin == proto.OriginSimulated && IsVirtual(after.stack.Driver)
}

// together refuses two sides that must not be compared.
func together(before, after side) error {
	switch {
	case before.origin != after.origin && !isForecast(before, after):
		return refuse("%s is %s and %s is %s: both must have the same origin, except for a forecast from real cards to a virtual one", before.Name, before.origin, after.Name, after.origin)
	case before.kind != after.kind:
		return refuse("%s has boundaries of %s quotas and %s of %s quotas: they limit different things", before.Name, before.kind, after.Name, after.kind)
	case (before.Torch == "") != (after.Torch == ""):
		return refuse("give a torch version for both sides, or for neither")
	case before.step != after.step:
		return refuse("%s was searched in steps of %v and %s in steps of %v; submit one of them again with the other's quota.step", before.Name, before.step, after.Name, after.step)
	}
	for k := range before.cells {
		if _, ok := after.cells[k]; ok {
			return nil
		}
	}
	return refuse("%s and %s have no cell in common: the same workload, parameters, length, batch, chunk size "+
		"and environment", before.Name, after.Name)
}

// Drivers are the driver versions of a report, sorted.
func Drivers(r proto.Report) []string {
	return lists.Distinct(r.Cells, func(c proto.CellReport) string { return c.Driver })
}

// nameOf is a cell without its driver, for people.
func nameOf(c proto.CellReport) string {
	text := fmt.Sprintf("L%d B%d", c.SeqLen, c.Batch)
	if c.ChunkSize > 0 {
		text += fmt.Sprintf(" c%d", c.ChunkSize)
	}
	return strings.Join(lists.AddNew([]string{text}, c.Variant, proto.EnvString(c.Env)), " ")
}
