package recommend_test

import (
	"reflect"
	"sync"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// A fit asks from several goroutines, and the first questions work out what all others share. Run it with -race too.
func TestAGroupAnswersSeveralGoroutinesAsItAnswersOne(t *testing.T) {
	swept := cell(64, 1, recorded(700), certified(380))
	fleet := withModels(fleetOf(swept, cell(256, 1, recorded(700), certified(812)), cell(160, 1, recorded(700), traced(160)), cell(300, 1, filledCard),
		cell(192, 1, recorded(700), predicted(636), settled(proto.CellPredicted, 636), checked(1, 530))))
	open := func() recommend.Group {
		source := new(recommend.Index).Open(fleet.View)
		source.Library = models.Library{Family: readModel, Recording: readTrace}
		g, ok := source.OpenGroup(proto.OriginMeasured, proto.QuotaAllocator, swept.Group())
		if !ok {
			t.Fatal("the fleet lacks the group")
		}
		return g
	}
	lengths := []int{16, 64, 100, 128, 160, 192, 256, 280, 300}
	alone, shared := open(), open()
	got := make([]sizing.Evidence, len(lengths))
	var workers sync.WaitGroup
	for i, length := range lengths {
		workers.Go(func() { got[i], _, _ = shared.Evidence(length, 1, 0, false) })
	}
	workers.Wait()
	for i, length := range lengths {
		want, _, _ := alone.Evidence(length, 1, 0, false)
		if !reflect.DeepEqual(got[i], want) || (want.Boundary > 0) != (length <= 256) {
			t.Errorf("length %d: %+v, want %+v", length, got[i], want)
		}
	}
}
