package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
)

func fleetOf(ids ...string) *config.Fleet {
	fleet := &config.Fleet{APIVersion: config.APIVersion, Queue: config.Queue{URL: "nats://127.0.0.1:4222"},
		Traces: config.Traces{Dir: "/srv/traces"}}
	for i, id := range ids {
		fleet.Coordinators = append(fleet.Coordinators, config.Coordinator{ID: id, DataDir: "/srv/" + id,
			Raft: fmt.Sprint("127.0.0.1:", 7300+i), API: fmt.Sprint("http://127.0.0.1:", 7400+i)})
	}
	return fleet
}

func TestConfiguredCoordinatorsAreThoseOfTheFileAsItIsNow(t *testing.T) {
	file := filepath.Join(t.TempDir(), "fleet.yaml")
	atStart := fleetOf("a", "b", "c")
	if err := fleetOf("a", "b", "d").Write(file); err != nil {
		t.Fatal(err)
	}
	if got := listConfigured(file, atStart); !slices.Equal(got, []string{"a", "b", "d"}) {
		t.Errorf("after a replacement: %v", got)
	}
	if err := os.WriteFile(file, []byte("coordinators: ["), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := listConfigured(file, atStart); got != nil {
		t.Errorf("with a broken file: %v", got)
	}
	if got := listConfigured(os.DevNull, atStart); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("without a regular file: %v", got)
	}
}
