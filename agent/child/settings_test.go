//go:build long

package child

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestARunSaysWhetherItsJobTouchesTheAllocatorsSettings(t *testing.T) {
	const (
		older    = "PYTORCH_CUDA_ALLOC_CONF"
		settings = "expandable_segments:True"
		// The job puts the names together, so that they are not found in its text.
		head = "import os, subprocess, sys, torch\n" +
			"OLD, NEW, VALUE = 'PYTORCH_CUDA' + '_ALLOC_CONF', 'PYTORCH' + '_ALLOC_CONF', '" + settings + "'\n"
		launches = "if not sys.argv[1:]:\n" +
			"    env = {**os.environ, '" + older + "': VALUE}\n" +
			"    sys.exit(subprocess.call([sys.executable, 'job.py', 'child'], env=env))"
	)
	for _, c := range []struct {
		name, python, shell string
		// isGiven says that the cell has the settings.
		isGiven, isUntouched bool
	}{
		{name: "nothing", isUntouched: true},
		{name: "nothing, with settings", isGiven: true, isUntouched: true},
		{name: "copies", python: "dict(os.environ), os.environ.copy(), list(os.environ.items())",
			isGiven: true, isUntouched: true},
		{name: "comments", python: "# '" + older + "'", shell: "# export " + older + "=", isUntouched: true},
		{name: "assigns the same", python: "os.environ[OLD] = VALUE", isGiven: true},
		{name: "has a default", python: "os.environ.setdefault(OLD, VALUE)", isGiven: true},
		{name: "looks at the new name", python: "NEW in os.environ"},
		{name: "removes what is not there", python: "os.environ.pop(OLD, None)"},
		{name: "putenv", python: "os.putenv(OLD, VALUE)", isGiven: true},
		{name: "unsetenv", python: "os.unsetenv(NEW)"},
		{name: "sets a fraction", python: "torch.cuda.set_per_process_memory_fraction(1.0, 0)"},
		{name: "a launcher passes the same", python: launches, isGiven: true},
		{name: "a script exports the same", shell: "export " + older + "=" + settings, isGiven: true},
		{name: "a script removes what is not there", shell: "unset PYTORCH_ALLOC_CONF"},
	} {
		t.Run(c.name, func(t *testing.T) {
			command := "python job.py"
			if c.shell != "" {
				command = "sh job.sh"
			}
			job := newForkJob(t, command, map[string]string{
				"job.py": head + c.python + "\ntorch.hold(20)\n",
				"job.sh": ". ./env.sh\nexec python3 job.py\n",
				"env.sh": c.shell + "\n",
			})
			if c.isGiven {
				job.env = map[string]string{older: settings}
			}

			want := proto.SettingsTouched
			if c.isUntouched {
				want = proto.SettingsUntouched
			}
			if got := job.expect(20, "").Evidence.Meters.SettingsUse; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
