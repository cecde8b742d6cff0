package workloads

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// All models share one cache of written operations. None may get those of another.
func TestSharedOperationsChangeNoRun(t *testing.T) {
	var models []*Model
	for _, params := range []map[string]string{nil, {"stem": "float16", "convert": "gpu"}, {"stem": "float32"}, {"recycles": "0"}} {
		m, err := Open(ESMFold, params)
		if err != nil {
			t.Fatal(err)
		}
		m.blocks = 4
		models = append(models, m, m.WithSmallWorkspace(), m.WithPadding())
	}
	for _, m := range models {
		alone := allocator.GenerateFamily(func(seqLen, batch, chunk int) (allocator.Outline, error) {
			o := m.describeReplay(seqLen, batch, chunk).outline()
			o.Cache = nil
			return o, nil
		})
		for _, seqLen := range []int{90, 131} {
			want, errAlone := alone.Trace(seqLen, 2, 0)
			got, err := m.Family().Trace(seqLen, 2, 0)
			if errAlone != nil || err != nil || !slices.Equal(got, want) {
				t.Errorf("%v %+v at length %d: the runs differ; errors: %v, %v", m.Params, m.options, seqLen, errAlone, err)
			}
		}
	}
}
