package memorymodel

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Input is one recording and the size that it was made at.
type Input struct {
	Name string
	Size
	Run *recording.Run
}

// BuildFile fits a model to whole runs of one job. stop may be nil.
func BuildFile(inputs []Input, stop func() bool) (*File, error) {
	m := &File{Version: version}
	for _, in := range inputs {
		if err := in.Run.RequireWhole(); err != nil {
			return nil, fmt.Errorf("%s: %w", in.Name, err)
		}
		meta := in.Run.Meta
		m.Workload, m.Stack, m.Origin, m.Total = meta.Cell.Workload, meta.Stack, meta.Origin, meta.DeviceTotal
		m.Guessed = slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.Guessed, in.Run.Guessed()))))
		m.SmallWorkspaces = max(m.SmallWorkspaces, in.Run.SmallWorkspaces())
		outside, _ := meta.OutsideAllocator()
		m.Outside = max(m.Outside, outside)
	}
	if err := checkSameJob(inputs); err != nil {
		return nil, err
	}
	built, err := buildModel(inputs, stop)
	if err != nil {
		return nil, fmt.Errorf("cannot build a memory model: %w%s", err, suggestSubsets(inputs, stop))
	}
	m.Family, m.Limited = built.Family, built.Limited
	for _, h := range built.Holdouts {
		m.LeftOut = append(m.LeftOut, LeftOut{Size{SeqLen: h.SeqLen, Batch: h.Batch, Chunk: h.Chunk}, proto.Bytes(h.Predicted), proto.Bytes(h.Recorded), h.RelativeError()})
	}
	return m, nil
}

// buildModel refuses a few recordings that say nothing about larger sizes, since that is what they were made for.
// It also refuses if one more recording would help, and the error says which.
func buildModel(inputs []Input, stop func() bool) (Built, error) {
	var recordings []Recording
	for _, in := range inputs {
		run := allocator.Recording{SeqLen: in.SeqLen, Batch: in.Batch, Chunk: in.Chunk, Events: in.Run.Events()}
		recordings = append(recordings, Recording{Recording: run, Ties: in.Run.AllocatorSettings().Ties})
	}
	built, err := Build(recordings, stop)
	if err == nil && (len(inputs) < EnoughRecordings || errors.Is(built.Limited, allocator.ErrTooFewTraces)) {
		err = built.Limited
	}
	return built, err
}

func listNames(inputs []Input) string {
	return strings.Join(lists.Map(inputs, func(in Input) string { return in.Name }), " ")
}

func checkSameJob(inputs []Input) error {
	groups := lists.Group(inputs, func(in Input) string {
		meta := in.Run.Meta
		return fmt.Sprintf("%q %q %#v %q", meta.Cell.Workload.Name, meta.Cell.Workload.Params, meta.Stack, meta.Origin)
	})
	if len(groups) < 2 {
		return nil
	}
	var text strings.Builder
	text.WriteString("the recordings differ in workload, GPU, driver or library versions; build a memory model from each group:")
	for _, group := range groups {
		meta := group[0].Run.Meta
		fmt.Fprintf(&text, "\n  %s\n    (%s, driver %s, torch %s, %s)", listNames(group), meta.Cell.Workload, meta.Stack.Driver, meta.Stack.Torch, meta.Origin)
	}
	return errors.New(text.String())
}

// suggestSubsets names the recordings that give a model without the others, if any do.
func suggestSubsets(inputs []Input, stop func() bool) string {
	groups := lists.Group(inputs, func(in Input) Size { return Size{Batch: min(in.Batch, 2), Chunk: in.Chunk} }) // batches above 1 go together
	if len(groups) < 2 {
		return ""
	}
	var good, bad string
	for _, group := range groups {
		if _, err := buildModel(group, stop); err != nil {
			bad += "\n  " + listNames(group)
		} else {
			good += "\n  " + listNames(group)
		}
	}
	if good == "" || bad == "" {
		return ""
	}
	return "\nleave these out, or record more like them:" + bad + "\nthese work, build from them:" + good
}
