package coordinator

import (
	"testing"
	"testing/synctest"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestACheckWaitsForTheVersionsOfANewCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newCardMemory(), sameDriver(1)...)
		r.must(r.setMember("starting", 0))
		done := make(chan error)
		go func() { done <- r.c.CheckGPUs(t.Context(), []proto.AgentID{r.gpus[0].id}) }()
		synctest.Wait()
		r.must(r.setMember("starting", registry.NewestCommandVersion()))
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	})
}
