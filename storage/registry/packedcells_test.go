package registry

import (
	"fmt"
	"maps"
	"reflect"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestALargeSweepIsPackedOnceAllMembersCanReadThat(t *testing.T) {
	large := sweep("large")
	for i := range packCellsFrom {
		c := cell(1 + i/6)
		c.Batch = 1 + i%2
		c.Env = map[string]string{"A": fmt.Sprint(i % 3)}
		large.AddSweep.Cells = append(large.AddSweep.Cells, c)
	}

	var sizes []int
	var states []string
	for _, format := range []int{OldestPeerFormat, NewestCommandVersion()} {
		prepared, err := viewWithMember(format).Prepare(large)
		if err != nil || prepared.Version > format {
			t.Fatalf("under format %d it gets version %d: %v", format, prepared.Version, err)
		}
		l := newLog(t)
		if reply := l.apply(prepared); reply.New != packCellsFrom {
			t.Errorf("under format %d: %+v", format, reply)
		}
		sizes = append(sizes, len(toJSON(prepared)))
		states = append(states, l.Hash())
	}

	if states[0] != states[1] {
		t.Error("packed cells give another state")
	}
	if sizes[1] > sizes[0]/10 {
		t.Errorf("packing takes the command from %d to %d bytes", sizes[0], sizes[1])
	}
}

func TestPackedCellsThatDoNotFitAreRefused(t *testing.T) {
	for _, numbers := range [][]int{{0, 1}, {1, 1, 1}, {-1, 1, 1}} {
		c := sweep("odd")
		c.AddSweep.Packed = &PackedCells{Settings: []proto.Cell{cell(0)}, Cells: numbers}
		if reply := newLog(t).apply(c); reply.Refused == "" {
			t.Errorf("%v gives %+v", numbers, reply)
		}
	}
}

// The order of All, and with it the state's hash, depends on the shape of the trie.
func TestManyRecordsAtOnceGiveTheSameTrieAsOneByOne(t *testing.T) {
	var atOnce, oneByOne Records
	for _, count := range []int{0, 1, leafSize, 20, 3000, 500} {
		var records []*Record
		for i := range count {
			records = append(records, &Record{Key: keyOf(i * i % 2003), NextRun: count + i}) // some keys come twice
		}

		before := atOnce
		held := maps.Collect(before.All())
		atOnce = atOnce.With(records...)
		for _, r := range records {
			oneByOne = oneByOne.With(r)
		}
		if !reflect.DeepEqual(atOnce, oneByOne) {
			t.Errorf("%d records give another trie", count)
		}
		if !maps.Equal(maps.Collect(before.All()), held) {
			t.Errorf("%d records have changed the earlier value", count)
		}
	}
}
