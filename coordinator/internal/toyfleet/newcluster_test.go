package toyfleet

import (
	"testing"
	"testing/synctest"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestACheckWaitsForTheVersionsOfANewCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRig(t, NewCardMemory(), SameDriver(1)...)
		r.Must(r.SetMember("starting", 0))
		done := make(chan error)
		go func() { done <- r.Leader.CheckGPUs(t.Context(), []proto.AgentID{r.GPUs[0].ID}) }()
		synctest.Wait()
		r.Must(r.SetMember("starting", registry.NewestCommandVersion()))
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	})
}
