package memprofile

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/google/pprof/profile"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// ErrNoStacks is returned for a recording without Python stacks.
var ErrNoStacks = errors.New("the recording has no Python stacks")

// WritePprof writes a heap profile: inuse_space is the moment that Top describes, with
// the label "kind", and alloc_space all allocations of the run.
func WritePprof(r *trace.Recording, w io.Writer) error {
	if !r.HasStacks() {
		return ErrNoStacks
	}
	b := pprofBuilder{analysis: newAnalysis(r), samples: map[sampleKey]*profile.Sample{}, locations: map[Location]*profile.Location{}}
	b.out = &profile.Profile{DefaultSampleType: "inuse_space", PeriodType: &profile.ValueType{Type: "space", Unit: "bytes"}, Period: 1,
		Mapping: []*profile.Mapping{{ID: 1, File: "python", HasFunctions: true, HasFilenames: true, HasLineNumbers: true}},
		SampleType: []*profile.ValueType{{Type: "alloc_objects", Unit: "count"}, {Type: "alloc_space", Unit: "bytes"},
			{Type: "inuse_objects", Unit: "count"}, {Type: "inuse_space", Unit: "bytes"}}}
	for i := r.Missing.Before; i < len(r.Events); i++ {
		if e := r.Events[i]; e.Action == allocator.Alloc {
			v := b.sample(i, "").Value
			v[0], v[1] = v[0]+1, v[1]+e.Size
		}
	}
	end, _ := findMoment(r)
	blocks := liveBlocks(r.Events, end)
	b.classifyBlocks(blocks)
	for _, live := range blocks {
		v := b.sample(live.allocated, live.kind).Value
		v[2], v[3] = v[2]+1, v[3]+live.size
	}
	if err := b.out.Write(w); err != nil {
		return fmt.Errorf("write the profile: %w", err)
	}
	return nil
}

// IsPprof reports whether WritePprof has written a file. Other programs' profiles look much the same.
func IsPprof(r io.Reader) bool {
	const most = 256 << 20 // far more than any of ours, and less than a model's graph may have
	read, err := profile.Parse(io.LimitReader(r, most))
	return err == nil && read.DefaultSampleType == "inuse_space" && hasOnlyPython(read.Mapping)
}

func hasOnlyPython(mappings []*profile.Mapping) bool {
	return len(mappings) == 1 && mappings[0].File == "python"
}

type pprofBuilder struct {
	*analysis
	out       *profile.Profile
	samples   map[sampleKey]*profile.Sample
	locations map[Location]*profile.Location
}

type sampleKey struct {
	site   *snapshot.Site
	before bool
	kind   Kind
}

func (b *pprofBuilder) sample(event int, kind Kind) *profile.Sample {
	key := sampleKey{b.rec.SiteAt(event), event < b.rec.Missing.Before, kind}
	if s := b.samples[key]; s != nil {
		return s
	}
	s := &profile.Sample{Value: make([]int64, len(b.out.SampleType))}
	if kind != "" {
		s.Label = map[string][]string{"kind": {string(kind)}}
	}
	stack := trimStack(key.site.Frames())
	if at := b.locate(event); at.Label != "" {
		stack = append(stack, at)
	}
	s.Location = lists.Map(stack, b.location)
	b.samples[key], b.out.Sample = s, append(b.out.Sample, s)
	return s
}

// location names a frame with its file and line, because pprof merges equal names and
// most functions of a model are called forward.
func (b *pprofBuilder) location(at Location) *profile.Location {
	if l := b.locations[at]; l != nil {
		return l
	}
	id := uint64(len(b.locations) + 1)
	f := &profile.Function{ID: id, Name: strings.Replace(at.Base().Name(), " in ", " ", 1), Filename: at.File}
	l := &profile.Location{ID: id, Mapping: b.out.Mapping[0], Line: []profile.Line{{Function: f, Line: at.Line}}}
	b.locations[at], b.out.Function, b.out.Location = l, append(b.out.Function, f), append(b.out.Location, l)
	return l
}
