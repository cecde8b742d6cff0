package agent

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// findOwnSettings returns the allocator's settings as a run has reported them, or "" if they are those of its cell.
// A job that only spells out the defaults has its own too, since it may replace any others that it is given.
func findOwnSettings(cell proto.Cell, torch string, reported map[string]string) string {
	conf := (&snapshot.Snapshot{Settings: reported}).Conf()
	asked, errAsked := allocator.ReadEnv(cell.AllocatorEnv(), torch)
	if conf == "" || len(conf) > proto.MaxOwnSettingsBytes || errAsked != nil {
		return ""
	}
	text := reported[allocator.EnvConf] // which old versions of torch do not report
	hasOtherText := text != "" && text != cmp.Or(cell.Env[allocator.EnvConf], cell.Env[allocator.EnvConfNew])
	inForce, err := allocator.ReadEnv(map[string]string{allocator.EnvConf: conf}, torch)
	if hasOtherText || err != nil || inForce.Settings != asked.Settings {
		return conf
	}
	return ""
}
