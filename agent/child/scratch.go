package child

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/internal/scratch"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A move from another file system leaves a new file with an old time, just as cp -p and tar do. Only a copy can be made
// twice, so a second run tells them apart: what arrives twice is a copy, and the rest counts as moved. That run is
// spared if Python has read an original that still exists. A file also counts as moved if Python has deleted an older
// one of its name. The price is one more run for a job that copies or unpacks its inputs without Python.

// scratchFolder, in the work folder, holds the folder that {scratch} stands for during a run. A run's folder stays
// there if it has files in doubt, and the run was cut short before that could be settled.
const scratchFolder = "oomfleet-scratch"

// keptFolder, in the work folder, holds for each command the older files that it has moved into {scratch}.
const keptFolder = "oomfleet-kept"

func (p *Prober) scratchPath() string {
	work, _ := filepath.Abs(p.cfg.WorkDir) // as in placeOf
	return filepath.Join(work, scratchFolder)
}

func (p *Prober) keptPath(command string) string {
	return filepath.Join(filepath.Dir(p.scratchPath()), keptFolder, command)
}

// HoldsUsersFiles reports whether a job has left files in an agent's work folder that may exist nowhere else.
func HoldsUsersFiles(workDir string) bool {
	return holdsFiles(filepath.Join(workDir, keptFolder)) || holdsFiles(filepath.Join(workDir, scratchFolder))
}

// scratchRun is a run whose folder has yet to be removed.
type scratchRun struct {
	observed
	folder scratch.Folder
	err    error
}

func (r scratchRun) wasCutShort() bool { return r.err != nil || r.Evidence.TimedOut }

// runWithScratch runs a command with an empty folder in the place of {scratch}, and removes what the run has made
// there. If the job has moved older files into it, they are kept and the run fails.
func (p *Prober) runWithScratch(cell proto.Cell, words proto.Command, run runWords) (observed, error) {
	if needsQuotes(p.scratchPath()) && hasScratchInScript(words) {
		return observed{}, fmt.Errorf("a shell would split or expand %q in the place of {scratch}: "+
			"choose a --work-dir without spaces and special characters", p.scratchPath())
	}
	job := cell.Workload
	first := p.runInNewFolder(job, words, run)
	if first.folder == "" {
		return first.observed, first.err
	}
	if p.isSandboxed(job) { // the job can have moved only its own view of a file
		p.warnOfScratch(first.folder.RemoveAll())
		return first.observed, first.err
	}
	copies := p.listCopies(job)
	runs := []scratchRun{first}
	rest := p.removeOwn(first, job, copies)
	if len(rest.Moved) == 0 && len(rest.Doubtful) > 0 && !first.wasCutShort() {
		// What the job can bring in twice in a row, it has copied.
		p.cfg.Log.Info("repeating a run that has copied or moved older files into {scratch}", "workload", job.Name)
		second := p.runInNewFolder(job, words, run)
		if second.folder != "" {
			runs = append(runs, second)
			addCommonFiles(copies, rest.Doubtful, p.removeOwn(second, job, copies).Doubtful)
		}
	}
	return p.settleScratch(job, runs, copies)
}

// runWords runs a command line.
type runWords func(proto.Command) (observed, error)

func (p *Prober) runInNewFolder(job proto.Workload, words proto.Command, run runWords) (r scratchRun) {
	folder, err := scratch.New(p.scratchPath(), job.Name)
	if err != nil {
		r.err = fmt.Errorf("make the folder for {scratch}: %w: make room in the agent's --work-dir", err)
		return r
	}
	r.folder = folder
	r.observed, r.err = run(words.WithScratch(folder.Given()))
	return r
}

// settleScratch empties the folders of a task's runs as far as is safe, and returns what was seen of the first.
func (p *Prober) settleScratch(
	job proto.Workload, runs []scratchRun, copies map[scratch.Identity]bool,
) (observed, error) {
	first := runs[0]
	isSettled := len(runs) > 1 && !runs[1].wasCutShort()
	var moved []string
	for _, r := range runs {
		rest := p.removeOwn(r, job, copies)
		if len(rest.Moved) > 0 || (isSettled && !rest.IsEmpty()) {
			moved = slices.Concat(moved, rest.Moved, rest.Doubtful)
			p.keepMoved(r.folder)
		}
	}
	p.tidyScratch(job.Name, copies)
	err := cmp.Or(first.err, runs[len(runs)-1].err)
	if err != nil || len(moved) == 0 {
		return first.observed, err
	}
	seen := p.refuseForKeptFiles(job.Name)
	// Other agents may have run the job without those files.
	seen.Evidence.Habits.Removed = lists.Distinct(moved[:min(len(moved), proto.MaxHabitNames)], filepath.Base)
	seen.Evidence.Seconds = first.Evidence.Seconds
	return seen, nil
}

func (p *Prober) listCopies(job proto.Workload) map[scratch.Identity]bool {
	copies := p.memoryOf(job).copies
	if copies[job.String()] == nil {
		copies[job.String()] = map[scratch.Identity]bool{}
	}
	return copies[job.String()]
}

// removeOwn removes what a run has made or copied.
func (p *Prober) removeOwn(r scratchRun, job proto.Workload, copies map[scratch.Identity]bool) scratch.Rest {
	if _, err := os.Lstat(string(r.folder)); os.IsNotExist(err) {
		return scratch.Rest{}
	}
	originals := newOriginals(p.placeOf(job), r.Files, r.folder)
	rest, err := r.folder.RemoveOwn(r.Files.Removed, func(path string) bool {
		id, err := scratch.Identify(path)
		return err == nil && (copies[id] || originals.have(id))
	})
	p.warnOfScratch(err)
	return rest
}

// addCommonFiles adds to a set the files that are in both of two lists.
func addCommonFiles(set map[scratch.Identity]bool, first, second []string) {
	inFirst := map[scratch.Identity]bool{}
	for _, path := range first {
		if id, err := scratch.Identify(path); err == nil {
			inFirst[id] = true
		}
	}
	for _, path := range second {
		if id, err := scratch.Identify(path); err == nil && inFirst[id] {
			set[id] = true
		}
	}
}

// tidyScratch deals with the folders of runs that were cut short, as by an agent that was killed. copies are those of
// one command.
func (p *Prober) tidyScratch(command string, copies map[scratch.Identity]bool) {
	if p.cfg.WorkDir == "" {
		return
	}
	entries, _ := os.ReadDir(p.scratchPath()) // mostly there is no such folder
	for _, entry := range entries {
		folder := scratch.Folder(filepath.Join(p.scratchPath(), entry.Name()))
		rest, err := folder.RemoveOwn(nil, func(path string) bool {
			if len(copies) == 0 || folder.Job() != command {
				return false
			}
			id, err := scratch.Identify(path)
			return err == nil && copies[id]
		})
		p.warnOfScratch(err)
		if len(rest.Moved) > 0 {
			p.keepMoved(folder)
		} else if len(rest.Doubtful) > 0 && !p.namedFolders[folder] {
			p.namedFolders[folder] = true
			p.cfg.Log.Warn("a run that was cut short has copied or moved older files into {scratch}: "+
				"move them back if they are missing, and else delete them", "folder", folder)
		}
	}
	if p.cfg.Sandbox == nil { // a warm interpreter's sandbox has it mounted
		os.Remove(p.scratchPath()) //nolint:errcheck // it stays unless it is empty
	}
}

func (p *Prober) warnOfScratch(err error) {
	if err != nil {
		p.cfg.Log.Warn("cannot remove the folder for {scratch}, the next run tries again", "error", err)
	}
}

// keepMoved puts a run's folder where the agent deletes nothing.
func (p *Prober) keepMoved(folder scratch.Folder) {
	kept := p.keptPath(cmp.Or(folder.Job(), "unknown"))
	if err := folder.MoveInto(kept); err != nil {
		p.cfg.Log.Error("a job has moved older files into {scratch}: move them back", "folder", folder, "error", err)
		return
	}
	p.cfg.Log.Error("a job has moved older files into {scratch}: move them back", "folder", kept)
}

// refuseForKeptFiles is what is seen of a command whose inputs are not where they belong. Without them, it might pass
// with too little memory.
func (p *Prober) refuseForKeptFiles(command string) (seen observed) {
	host, _ := os.Hostname() // without it, the path still helps
	seen.Evidence = proto.Evidence{Exception: "Unsupported", Phase: "start", Message: fmt.Sprintf(
		"the job moved older files into {scratch}, which are kept in %s on %s: move them back, "+
			"and have the job work on copies", p.keptPath(command), host)}
	return seen
}

// holdsFiles reports whether there is anything but folders below a path.
func holdsFiles(path string) bool {
	entries, _ := os.ReadDir(path) // mostly there is no such folder
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool {
		return !entry.IsDir() || holdsFiles(filepath.Join(path, entry.Name()))
	})
}

func needsQuotes(path string) bool { return proto.Command{path}.String() != path }

// hasScratchInScript reports whether {scratch} is in an argument of several words, which a shell may get.
func hasScratchInScript(words proto.Command) bool {
	for i, filled := range words.WithScratch("") {
		if filled != words[i] && strings.Contains(words[i], " ") {
			return true
		}
	}
	return false
}
