package proto_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestSettingsNeverKeepCodeOut(t *testing.T) {
	settings := proto.Parts{}
	for i := range 3000 {
		settings[proto.Part(fmt.Sprintf("file %d.json", i))] = "0123456789abcdef"
	}
	const module = "file src/project/models/net.py"
	parts := proto.Parts{}.With(settings).With(proto.Parts{module: "0123456789abcdef"})
	if parts[module] == "" || parts.Size() > proto.MaxPartsBytes {
		t.Errorf("%d bytes, and the module has the value %q", parts.Size(), parts[module])
	}
}

func TestACopyDoesNotVouchForPartsThatItLacks(t *testing.T) {
	old := proto.JobCopy{ID: "old", Parts: proto.Parts{"package layers": "1"}, HasRun: true}
	fuller := proto.JobCopy{ID: "fuller", HasRun: true}
	fuller.Parts = old.Parts.With(proto.Parts{"install layers": "a", proto.PartRules: strconv.Itoa(proto.WatchRules)})
	watch := proto.JobWatch{Copies: []proto.JobCopy{old, fuller}}
	reinstalled := watch.Identify(proto.Parts{"package layers": "1", "install layers": "b"}, "fuller")
	if reinstalled.Base != "fuller" || reinstalled.Changed["install layers"] != "b" {
		t.Errorf("after a reinstall: %+v", reinstalled)
	}
	now := proto.Parts{"package layers": "1", "install layers": "a", "files width.txt": "w"}
	required := []proto.Part{"files width.txt"}
	configured := watch.Requiring(required).Identify(now, "fuller")
	if configured.Changed["files width.txt"] != "w" || len(watch.Copies[1].Parts) != 3 {
		t.Errorf("with a new file to watch: %+v, and the copies are %v", configured, watch.Copies)
	}
	watch.Copies = append(watch.Copies, proto.JobCopy{ID: "new", Parts: fuller.Parts.With(now), HasRun: true})
	if state := watch.Requiring(required).Identify(now, "fuller"); state.Copy != "new" {
		t.Errorf("once that has run: %+v", state)
	}
}
