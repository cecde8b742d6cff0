package caching

import (
	"strings"
	"testing"
)

func TestReadEnv(t *testing.T) {
	const expandable, list, throw = "expandable_segments:True", "roundup_power2_divisions:[256:1,512:2,1024:4,>:8]", "throw_on_cudamalloc_oom:True"
	now := Settings{Divisions: [16]int64{1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 4, 8, 8, 8, 8, 8}}
	old := now
	old.Divisions[10] = 8
	for _, c := range []struct {
		name, conf, torch string
		want              Settings
		note, err         string
	}{
		{name: EnvConfNew, conf: expandable, torch: "2.9.1+cu128", note: "ignores PYTORCH_ALLOC_CONF"},
		{name: EnvConfNew, conf: expandable, torch: "2.10.0a0+git1", want: Settings{Expandable: true}},
		{name: EnvConfNew, conf: expandable, want: Settings{Expandable: true}, note: "before 2.10"},
		{name: EnvConf, conf: expandable, torch: "2.5.1", want: Settings{Expandable: true}},
		{name: EnvConf, conf: list, torch: "2.6.0", want: old, note: "as 2.6"},
		{name: EnvConf, conf: list, torch: "3.0.0", want: now},
		{name: EnvConf, conf: list, want: now, note: "as 2.10"},
		{name: EnvConf, conf: throw, torch: "2.11.0+cu130", err: "needs torch 2.12"},
		{name: EnvConf, conf: throw, torch: "2.12.1", note: "under a cap it retries"},
		{name: EnvConf, conf: throw, note: "needs torch 2.12"},
		{name: EnvConf, conf: "large_segment_size_mb:32", torch: "2.10.0", err: "needs torch 2.11"},
		{name: EnvConf, conf: "throw_on_cudamalloc_oom:False", torch: "2.12.1"},
		{name: EnvConf, conf: "pinned_max_cached_size_mb:64", torch: "2.11.0", note: "needs torch 2.13"},
		{name: EnvConf, conf: "pinned_max_cached_size_mb:64", torch: "2.13.0"},
	} {
		r, err := ReadEnv(map[string]string{c.name: c.conf}, c.torch)
		notes := strings.Join(r.Notes, "\n")
		if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) ||
			r.Settings != c.want || (notes == "") != (c.note == "") || !strings.Contains(notes, c.note) {
			t.Errorf("%s=%s on torch %q: %+v, %v", c.name, c.conf, c.torch, r, err)
		}
	}
}
