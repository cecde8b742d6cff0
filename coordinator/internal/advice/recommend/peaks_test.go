package recommend_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestThePeaksOfAFitHaveNoCacheBeyondTheCard(t *testing.T) {
	findCache := func(card int) proto.Bytes {
		onCard := lastRun(func(run *registry.Run) { run.Meters.DeviceTotal = new(bytesOf(card)) })
		swept := cell(64, 1, recorded(700), onCard, certified(380))
		source := new(recommend.Index).Open(withModels(fleetOf(swept)).View)
		source.Library = models.Library{Family: readModel, Recording: readTrace}
		group, _ := source.OpenGroup(proto.OriginMeasured, proto.QuotaAllocator, swept.Group())
		allocated, reserved := group.PredictPeaks(501, 1)
		return reserved - allocated
	}
	withRoom := findCache(24000)
	withoutRoom := findCache(2400)
	if withRoom <= 0 || withoutRoom != 0 {
		t.Errorf("a cache of %s on a large card, and of %s on a full one", withRoom, withoutRoom)
	}
}

func TestARuleOfThumbTakesThePeakOnTheCardInQuestion(t *testing.T) {
	fillsCard := func(p *proto.Prediction) { p.PeakReserved = 23000 * mib }
	fleet := fleetOf(cell(64, 1, recorded(700), certified(380)), cell(256, 1, predicted(812, fillsCard)))
	got, err := fleet.Recommend(job(256, 1, memory(8000)).Question)
	if err != nil {
		t.Fatal(err)
	}
	if want := (8000 - 700) * mib / 10 * 11; got.Article[0].Asks != want {
		t.Errorf("got %+v, want %s", got.Article[0], want)
	}
}
