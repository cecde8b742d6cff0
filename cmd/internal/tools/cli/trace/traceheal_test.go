package trace

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestHealNamesTheSweepsThatNoAgentCanRun(t *testing.T) {
	var out strings.Builder
	cell := func(rerun bool, sweep proto.MatrixID) coordinator.HealedCell {
		return coordinator.HealedCell{Missing: []proto.Digest{"d"}, Rerun: rerun, Sweeps: []proto.MatrixID{sweep}}
	}
	writeHealing(&out, coordinator.Healing{Missing: 3, Cells: []coordinator.HealedCell{cell(false, "old-1"), cell(true, "new-2"), cell(false, "old-1")}}, 1)
	if text := out.String(); strings.Count(text, "fleetctl matrix remove old-1\n") != 1 || strings.Contains(text, "new-2") {
		t.Error(text)
	}
}

func TestHealSaysThatItMadeTheFolder(t *testing.T) {
	for _, folder := range []string{"", "/srv/traces"} {
		var out strings.Builder
		writeHealing(&out, coordinator.Healing{MadeFolder: folder}, 0)
		text := out.String()
		if !strings.Contains(text, folder) || strings.Contains(text, "new trace store") != (folder != "") {
			t.Error(text)
		}
	}
}
