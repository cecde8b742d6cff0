package apiserver_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestADismissedSweepLeavesTheFindingsAtOnce(t *testing.T) {
	c := newCluster(t)
	c.certifySweep("s1", 64)
	upgraded := registry.Sighting{
		ID:     "new",
		Host:   "new",
		Origin: proto.OriginMeasured,
		Stack:  proto.Stack{GPU: cell(64).GPU, Driver: "590.2"},
		Online: true,
	}
	newest := registry.NewestCommandVersion()
	seen := &registry.UpdateInventory{Seen: []registry.Sighting{upgraded}}
	c.apply(registry.Command{Version: newest, UpdateInventory: seen})
	server := c.serveSeeing("n1")
	member := registry.Member{ID: "n1", API: server.URL, CommandVersion: newest}
	c.apply(registry.Command{SetMember: &registry.SetMember{Member: member}})

	const finding = "out of date or miss a GPU"
	if _, messages := c.health(server); !strings.Contains(messages, finding) {
		t.Fatalf("before the dismissal: %q", messages)
	}
	if reply, err := c.client(server).Dismiss(t.Context(), "s1"); err != nil || !reply.Dismissed {
		t.Fatalf("the dismissal gives %+v, %v", reply, err)
	}
	_, messages := c.health(server)
	if strings.Contains(messages, finding) || strings.Contains(messages, "no sweep covers") {
		t.Errorf("after the dismissal: %q", messages)
	}
}
