package trace

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

func TestTheExpandableSegmentsEntryOverridesTheText(t *testing.T) {
	for _, c := range []struct{ lastParsed, entry, want string }{
		{"max_split_size_mb:20", "true", "expandable_segments:True,max_split_size_mb:20"},
		{"", "true", "expandable_segments:True"},
		{"expandable_segments:True", "true", "expandable_segments:True"},
		{"max_split_size_mb:20", "false", "max_split_size_mb:20"},
		{"expandable_segments: True,roundup_power2_divisions:[64:8,>:4]", "false", "roundup_power2_divisions:[64:8,>:4]"},
		{"expandable_segments:False", "false", "expandable_segments:False"},
		{"expandable_segments:False", "true", "expandable_segments:True"},
		{"expandable_segments_reserve:0.5", "true", "expandable_segments:True,expandable_segments_reserve:0.5"},
	} {
		m := Meta{Settings: map[string]string{allocator.EnvConf: c.lastParsed, "expandable_segments": c.entry}}
		settings, err := m.AllocatorSettings()
		if got := m.AllocatorConf(); got != c.want || err != nil || settings.Expandable != (c.entry == "true") {
			t.Errorf("%+v: %q, %+v, %v", c, got, settings, err)
		}
	}
}
