package setup

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
)

func TestConfigClashes(t *testing.T) {
	a := config.Coordinator{ID: "a", Raft: "one:1", API: "https://one:2", DataDir: "/data"}
	if err := clashes([]config.Coordinator{a, {ID: "b", Raft: "two:1", API: "https://two:2", DataDir: "/data"}}); err != nil {
		t.Error(err)
	}
	err := clashes([]config.Coordinator{a, {ID: "b", Raft: "one:3", API: "https://one:2/", DataDir: "/data/"}})
	if err == nil || !strings.Contains(err.Error(), "api of a and api of b") || !strings.Contains(err.Error(), "both /data on one") {
		t.Errorf("%v", err)
	}
}
