package child

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAChangedCommandRunsWithItsArgumentsForASweep(t *testing.T) {
	t.Parallel()
	var latest atomic.Pointer[JobConfig]
	latest.Store(&JobConfig{})
	const script = "import sys, torch\nheld = torch.hold(20)\nprint(*sys.argv[1:], file=sys.stderr, end='')"
	job := newForkScript(t, script, func(cfg *Config) {
		cfg.FollowJobs = func() JobConfig { return *latest.Load() }
	})
	if e := job.run(20, 0).Evidence; e.Exception != proto.ExceptionOtherCommand {
		t.Errorf("without the command: %+v", e)
	}

	words := strings.Fields("python job.py {seq_len} --steps 900 --fast sweep: --steps 5 --pad")
	job.cfg.Commands = map[string]Command{"job": {words, job.folder}} // the test's tasks get its text from there
	latest.Store(&JobConfig{Commands: job.cfg.Commands})
	job.expect(20, "20 --steps 5 --fast --pad")
}
