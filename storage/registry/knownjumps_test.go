package registry

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAnEdgeIsKnownUntilAModelFindsItSmooth(t *testing.T) {
	l := newLog(t)
	at := func(lengths []int) []jumpmap.Size {
		return lists.Map(lengths, func(length int) jumpmap.Size { return jumpmap.Size{SeqLen: length, Batch: 1} })
	}
	for _, step := range []struct {
		model proto.Digest
		sides [][]int
		want  []int
	}{
		{"with a jump", [][]int{{32, 64}, {65, 256}}, []int{64, 65}},
		{"without jumps", nil, []int{64, 65}},
		{"with another jump", [][]int{{32, 128}, {129, 256}}, []int{128, 129, 64, 65}},
		{"that has tried the first", [][]int{{32, 64, 65, 128}, {129, 256}}, []int{128, 129}},
	} {
		reply := l.apply(program([]proto.Digest{step.model}, func(c *SetProgram) {
			c.Jumps = jumpmap.Map{Sides: lists.Map(step.sides, at)}
			c.Edges = c.Jumps.Edges()
		}))
		got := l.View().KnownEdgesOf(proto.OriginMeasured, cell(64))
		if !reply.Accepted || !slices.Equal(got, at(step.want)) {
			t.Errorf("after a model %s, the edges are %v: %+v", step.model, got, reply)
		}
	}
}
