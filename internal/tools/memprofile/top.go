package memprofile

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// Profile is what tensors held at one moment of a recording.
type Profile struct {
	// HasStacks is false for a recording without Python stacks: Lines is then empty.
	HasStacks bool        `json:"has_stacks"`
	Bytes     proto.Bytes `json:"allocated_bytes"`
	// Refused is the request that ran out of memory at this moment. Otherwise Peak is
	// the one that reached the peak, if it was recorded.
	Refused *Line `json:"refused,omitempty"`
	Peak    *Line `json:"peak,omitempty"`
	// Kinds and Lines each add up to Bytes, largest first.
	Kinds []KindBytes `json:"kinds"`
	Lines []Line      `json:"lines"`

	refusedIn phase
	trains    bool // whether the recording has a backward pass or an optimizer
}

// KindBytes is the memory of one kind.
type KindBytes struct {
	Kind  Kind        `json:"kind"`
	Bytes proto.Bytes `json:"bytes"`
}

// Location is a line of Python, or else a Label that says why there is none.
type Location struct {
	File     string `json:"file"`
	Line     int64  `json:"line"`
	Function string `json:"function,omitempty"`
	Label    string `json:"label,omitempty"`
}

// Labels of memory without a Python stack.
const (
	LabelBackward = "backward pass"
	LabelBefore   = "before the recording"
	LabelUnknown  = "no Python stack"
)

// Line is what one line holds: the innermost of the user's own code in a stack, or the
// innermost outside PyTorch where the stack has none of the user's.
type Line struct {
	Location
	Bytes   proto.Bytes `json:"bytes"`
	Tensors int         `json:"tensors"`
	Kinds   []KindBytes `json:"kinds,omitempty"`
	Calls   []Call      `json:"calls,omitempty"`
}

// Call is the part of a line's memory that one library frame allocated; its Location
// is the line's own where no Python library was called.
type Call struct {
	Location
	Bytes proto.Bytes `json:"bytes"`
	// Stack is the one that holds most of it, innermost first.
	Stack []Location `json:"stack,omitempty"`
}

// analysis is a recording and what is known of its stacks.
type analysis struct {
	rec            *trace.Recording
	recordedStacks bool // whether events have them, and not only blocks from before
	phases         map[*snapshot.Site]phase
	recomputed     map[*snapshot.Site]bool
	requests       map[sizedSite]int // see isWorkspace
}

func newAnalysis(r *trace.Recording) *analysis {
	a := &analysis{rec: r, phases: map[*snapshot.Site]phase{}, recomputed: map[*snapshot.Site]bool{}}
	for i := r.Missing.Before; i < len(r.Events) && !a.recordedStacks; i++ {
		a.recordedStacks = r.SiteAt(i) != nil
	}
	return a
}

// Top returns what is in use at the refused request if the job ended there, else at the peak.
func Top(r *trace.Recording) Profile {
	end, refused := findMoment(r)
	if refused {
		return AtRefusal(r, end)
	}
	a := newAnalysis(r)
	p := a.profile(end)
	if p.HasStacks && end > r.Missing.Before {
		p.Peak = a.describeRequest(end - 1)
	}
	return p
}

// findMoment returns the number of events before the moment that Top describes.
func findMoment(r *trace.Recording) (end int, refused bool) {
	if event, ended := LastRefusal(r); ended {
		return event, true
	}
	end, _ = allocator.FindPeak(r.Events, r.Missing.Before)
	return end, false
}

// AtRefusal returns what is in use when the request r.Events[event] runs out of memory.
func AtRefusal(r *trace.Recording, event int) Profile {
	a := newAnalysis(r)
	p := a.profile(event)
	p.Refused, p.refusedIn = a.describeRequest(event), a.phaseAt(event)
	return p
}

func (a *analysis) profile(end int) Profile {
	p := Profile{HasStacks: a.rec.HasStacks(), Kinds: []KindBytes{}, Lines: []Line{}}
	blocks := liveBlocks(a.rec.Events, end)
	for _, b := range blocks {
		p.Bytes += proto.Bytes(b.size)
	}
	if !p.HasStacks {
		return p
	}
	a.classifyBlocks(blocks)
	for _, ofLine := range lists.Group(blocks, func(b block) Location { return a.locate(b.allocated) }) {
		p.Lines = append(p.Lines, a.sumLine(ofLine))
	}
	slices.SortFunc(p.Lines, func(x, y Line) int {
		return cmp.Or(cmp.Compare(y.Bytes, x.Bytes), compareLocations(x.Location, y.Location))
	})
	p.Kinds = sumKinds(blocks)
	for i := 0; i < len(a.rec.Events) && !p.trains; i++ {
		p.trains = a.rec.Events[i].Action == allocator.Alloc && a.phaseAt(i) >= backward
	}
	return p
}

func (a *analysis) describeRequest(event int) *Line {
	line := a.sumLine([]block{{allocated: event, size: a.rec.Events[event].Size}})
	line.Kinds = nil
	return &line
}

// locate returns the line that a request is counted under.
func (a *analysis) locate(event int) Location {
	site := a.rec.SiteAt(event)
	switch {
	case site != nil && site.From.File != "":
		return locationOf(site.From)
	case a.phaseAt(event) == backward, site != nil && a.isRecomputed(event):
		return Location{Label: LabelBackward}
	case site != nil:
		return locationOf(site.At)
	case event < a.rec.Missing.Before:
		return Location{Label: LabelBefore}
	}
	return Location{Label: LabelUnknown}
}

func locationOf(f snapshot.Frame) Location {
	return Location{File: f.Short().File, Line: f.Line, Function: f.Function}
}

func compareLocations(x, y Location) int {
	return cmp.Or(cmp.Compare(x.File, y.File), cmp.Compare(x.Line, y.Line), cmp.Compare(x.Function, y.Function), cmp.Compare(x.Label, y.Label))
}

// sumLine adds up the blocks of one line.
func (a *analysis) sumLine(blocks []block) Line {
	line := Line{Location: a.locate(blocks[0].allocated), Tensors: len(blocks), Kinds: sumKinds(blocks)}
	var sites []*snapshot.Site
	held := map[*snapshot.Site]proto.Bytes{}
	for _, b := range blocks {
		site := a.rec.SiteAt(b.allocated)
		if _, seen := held[site]; !seen && site != nil {
			sites = append(sites, site)
		}
		held[site] += proto.Bytes(b.size)
		line.Bytes += proto.Bytes(b.size)
	}
	slices.SortStableFunc(sites, func(x, y *snapshot.Site) int { return cmp.Compare(held[y], held[x]) })
	rows := map[Location]int{}
	for _, site := range sites {
		frames, at := site.Frames(), locationOf(site.At)
		if at == line.Location {
			at = locationOf(frames[0])
		}
		if _, seen := rows[at]; !seen {
			rows[at], line.Calls = len(line.Calls), append(line.Calls, Call{Location: at, Stack: trimStack(frames)})
		}
		line.Calls[rows[at]].Bytes += held[site]
	}
	slices.SortStableFunc(line.Calls, func(x, y Call) int { return cmp.Compare(y.Bytes, x.Bytes) })
	return line
}

// trimStack leaves out the two frames that PyTorch puts around every module's forward.
func trimStack(frames []snapshot.Frame) []Location {
	var stack []Location
	for i, f := range frames {
		if i == 0 || f.Function != "_call_impl" && f.Function != "_wrapped_call_impl" {
			stack = append(stack, locationOf(f))
		}
	}
	return stack
}

func sumKinds(blocks []block) []KindBytes {
	kinds := []KindBytes{}
	for _, b := range blocks {
		i := slices.IndexFunc(kinds, func(k KindBytes) bool { return k.Kind == b.kind })
		if i < 0 {
			i, kinds = len(kinds), append(kinds, KindBytes{Kind: b.kind})
		}
		kinds[i].Bytes += proto.Bytes(b.size)
	}
	slices.SortStableFunc(kinds, func(x, y KindBytes) int { return cmp.Compare(y.Bytes, x.Bytes) })
	return kinds
}

// Largest returns the first n lines, without their calls.
func (p Profile) Largest(n int) []Line {
	lines := slices.Clone(p.Lines[:min(n, len(p.Lines))])
	for i := range lines {
		lines[i].Calls = nil
	}
	return lines
}
