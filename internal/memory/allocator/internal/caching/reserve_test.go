package caching

import (
	"errors"
	"strings"
	"testing"
)

// Torch 2.16 serves 120 MiB under a reserve of 0.1G, which it rounds up to six pages, and refuses 121 MiB.
func TestNoBlockIsLargerThanTheReserve(t *testing.T) {
	const expandable, total = "expandable_segments:True,", 1 << 30
	for _, c := range []struct {
		conf        string
		mib, stream int64
		fails       bool
	}{
		{expandable + "expandable_segments_reserve:0.1G", 120, 0, false},
		{expandable + "expandable_segments_reserve:0.1G", 121, 0, true},
		{expandable + "expandable_segments_reserve:0.25", 260, 0, false},
		{expandable + "expandable_segments_reserve:0.25", 261, 0, true},
		{expandable + "expandable_segments_reserve:1e20G", 1000, 0, false},
		{expandable + "expandable_segments_reserve:1e20", 1000, 0, false},
		{expandable + "expandable_segments_reserve_by_class:[a:0.9,b:0.1G]", 121, 0, false},
		{expandable + "expandable_segments_reserve_by_class:[a:0.9,b:0.1G]", 121, 7, true},
		{expandable + "expandable_segments_reserve_by_class:[a:0.1,b:9G]", 121, 7, true},
		{"expandable_segments_reserve:0.1G", 500, 0, false},
	} {
		set, err := ParseSettings(c.conf)
		if err != nil {
			t.Fatal(err)
		}
		r := newRig(Settings{})
		r.Malloc(c.mib<<20, c.stream)

		_, err = Sweep(r.events, SweepOptions{Settings: set, DeviceTotal: total})
		isExplained := errors.Is(err, ErrUncapped) && strings.Contains(err.Error(), "expandable_segments_reserve")
		if isExplained != c.fails || (err != nil) != c.fails {
			t.Errorf("%+v: %v", c, err)
		}
		if _, err := Sweep(r.events, SweepOptions{Settings: set.OnCard(total)}); (err != nil) != c.fails {
			t.Errorf("%+v, with the reserve in bytes: %v", c, err)
		}
	}
}

func TestAFullRangeIsFollowedByAnother(t *testing.T) {
	a := New(Settings{Expandable: true, Reserve: Reserve{Bytes: 120 << 20}}, Limit{}, 0)
	for range 4 {
		a.Malloc(50<<20, 0)
	}
	if len(a.ranges) != 2 || a.stats.OOMs != 0 {
		t.Errorf("%d ranges, %+v", len(a.ranges), a.stats)
	}
}
