package child

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// endOrphans kills what a run left behind: every process below the guard
// that is younger than the run's own, unless it belongs to something older than
// the run other than the runner (an MPS daemon, whose server starts late). It
// returns once they are gone, or an error when that cannot be had.
func endOrphans(t *tree, began uint64, within time.Duration) error {
	for deadline, tick := time.Now().Add(within), time.Tick(5*time.Millisecond); ; <-tick {
		left, err := orphans(t, began)
		if err != nil || len(left) == 0 {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%d processes of the run are still there %v after they were killed", len(left), within)
		}
		signalThose(left, unix.SIGKILL)
	}
}

func orphans(t *tree, began uint64) ([]process, error) {
	guard := t.cmd.Process.Pid
	all, err := descendants(guard)
	if err != nil {
		return nil, err
	}
	byPID := make(map[int]process, len(all))
	for _, p := range all {
		byPID[p.pid] = p
	}
	// A warm interpreter in a sandbox lies below its launcher, which adopts what a run leaves.
	isRunners := map[int]bool{t.hello.PID: true}
	for at := byPID[t.hello.PID]; at.pid != 0; at = byPID[at.parent] {
		isRunners[at.pid] = true
	}

	var left []process
	for _, p := range all {
		if isRunners[p.pid] || p.zombie {
			continue
		}
		if began == 0 {
			return nil, errors.New("the start time of the job's process is not known")
		}
		ofOlder := false
		for at := p; at.pid != 0 && !isRunners[at.pid]; at = byPID[at.parent] {
			ofOlder = ofOlder || at.started < began
		}
		if !ofOlder {
			left = append(left, p)
		}
	}
	return left, nil
}
