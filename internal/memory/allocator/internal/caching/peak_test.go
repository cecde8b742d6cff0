package caching

import "testing"

func TestInspectPeak(t *testing.T) {
	const activation = 30 // the only size that grows
	for name, c := range map[string]struct {
		// steps allocates each size above 0, and frees the newest tensor for each 0.
		steps []int64
		want  Peak
	}{
		"loading": {[]int64{100, 50, 0, activation, 0}, Peak{Bytes: 150, Fixed: 150, FixedRise: 150}},
		"forward": {[]int64{100, activation, 0, activation, activation},
			Peak{Bytes: 160, Fixed: 100, IsAfterWork: true}},
		"optimizer": {[]int64{100, activation, 0, 50, 51},
			Peak{Bytes: 201, Fixed: 201, FixedRise: 101, IsAfterWork: true}},
	} {
		b := NewBuilder([]Lane{{}}, Places{}, len(c.steps))
		var live []int32
		for _, size := range c.steps {
			if size > 0 {
				live = append(live, b.Alloc(size))
				continue
			}
			b.Free(live[len(live)-1])
			live = live[:len(live)-1]
		}
		if got := InspectPeak(b.Program(), func(op int) bool { return c.steps[op] == activation }); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
