package child

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/base/atomicfile"
)

// InstallRecorder writes the files that record other programs into a folder, which it
// makes, and returns the folder. Those that are up to date stay, so that Python can use their bytecode.
func InstallRecorder(folder string) (string, error) {
	folder, err := filepath.Abs(folder) // a program may run elsewhere
	if err == nil {
		err = os.MkdirAll(folder, 0o700)
	}
	if err != nil {
		return "", fmt.Errorf("write the recorder: %w", err)
	}
	for name, text := range recorder.Files() {
		path := filepath.Join(folder, name)
		if found, err := os.ReadFile(path); err == nil && string(found) == text {
			continue
		}
		if err := atomicfile.WriteFile(path, []byte(text), 0o644); err != nil {
			return "", fmt.Errorf("write the recorder: %w", err)
		}
	}
	return folder, nil
}

// Reports reads what the recorded processes of a run said, by rank and number.
func Reports(folder string) (reports []recorder.Report, err error) {
	files, err := os.ReadDir(folder)
	if err != nil {
		return nil, fmt.Errorf("look for recordings: %w", err)
	}
	for _, file := range files {
		if filepath.Ext(file.Name()) != ".json" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(folder, file.Name()))
		if err != nil {
			return nil, fmt.Errorf("read a recording: %w", err)
		}
		r, err := recorder.ParseReport(text)
		if err != nil {
			return nil, err
		}
		reports = append(reports, r)
	}
	slices.SortFunc(reports, func(a, b recorder.Report) int {
		return cmp.Or(cmp.Compare(len(a.Rank), len(b.Rank)), cmp.Compare(a.Rank, b.Rank), cmp.Compare(a.PID, b.PID))
	})
	return reports, nil
}

// AwaitReports waits until no living process has a report in one of these states, or
// until the time is up.
func AwaitReports(folder string, within time.Duration, while ...recorder.State) {
	for deadline, tick := time.Now().Add(within), time.Tick(50*time.Millisecond); time.Now().Before(deadline); <-tick {
		reports, err := Reports(folder) // who reads them next tells of an error
		if err != nil || !slices.ContainsFunc(reports, func(r recorder.Report) bool {
			p, err := readProcess(r.PID)
			return err == nil && !p.zombie && slices.Contains(while, r.State)
		}) {
			return
		}
	}
}

// EndTree asks a process and everything below it to end by SIGTERM, and kills what is
// left of them when the time is up. gone is closed when the process itself was
// waited for.
func EndTree(root int, within time.Duration, gone <-chan struct{}) {
	below, _ := descendants(root) // after an error it alone is asked
	if p, err := readProcess(root); err == nil {
		below = append(below, p)
	}
	signalThose(below, unix.SIGTERM)
	late, tick := time.After(within), time.Tick(50*time.Millisecond)
	for signalThose(below, 0) || !closed(gone) {
		select {
		case <-late:
			signalThose(below, unix.SIGKILL)
			<-gone
			return
		case <-tick:
		}
	}
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// signalThose signals the processes that are still the same, and says whether there
// are any.
func signalThose(all []process, s unix.Signal) (any bool) {
	for _, p := range all {
		if now, err := readProcess(p.pid); err == nil && now.started == p.started && !now.zombie {
			any = unix.Kill(p.pid, s) == nil || any
		}
	}
	return any
}
