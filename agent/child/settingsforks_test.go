package child

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAForkTouchesTheSettingsIfAFreshRunDoes(t *testing.T) {
	for imported, want := range map[string]proto.SettingsUse{
		"": proto.SettingsUntouched,
		"os.environ.get('PYTORCH_CUDA_ALLOC_CONF')\n": proto.SettingsTouched,
	} {
		job := newForkScript(t, forkScript)
		writeFiles(t, job.site, map[string]string{"library.py": forkLibrary + imported})
		job.env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True"}

		for _, e := range []proto.Evidence{job.run(20, 0).Evidence, job.run(20, 100*proto.MiB).Evidence} {
			if e.Meters.SettingsUse != want {
				t.Errorf("%q: a %s run has %q, want %q", imported, e.StderrTail, e.Meters.SettingsUse, want)
			}
		}
		if how := job.run(20, 100*proto.MiB).Evidence.StderrTail; !strings.HasSuffix(how, "forked") {
			t.Errorf("%q: the job runs %s", imported, how)
		}
	}
}
