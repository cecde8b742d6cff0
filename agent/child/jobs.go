package child

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/internal/jobwatch"
	"github.com/oomfleet/oomfleet/proto"
)

// journalFolder, in the work folder, holds the journals of the runner and of the present run.
const journalFolder = "journals"

// runJournal is the name of the present run's.
const runJournal = "run"

// Files are patterns like conf/*.yaml, relative to a job's folder. A folder stands for all that lies below it.
type Files struct {
	Watch, Ignore []string
}

// newJournal begins a journal. Without a work folder there is none, and its path is empty.
func (p *Prober) newJournal(name string) (jobwatch.Journal, error) {
	if p.cfg.WorkDir == "" {
		return jobwatch.Journal{}, nil
	}
	folder := filepath.Join(p.cfg.WorkDir, journalFolder)
	os.MkdirAll(folder, 0o700) //nolint:errcheck // NewJournal fails too, and says why
	return jobwatch.NewJournal(folder, name)
}

// variable returns the value of a variable in the runner's environment.
func (c Config) variable(name string) string {
	for _, entry := range slices.Backward(runnerEnv(c.Environ, c.Extra)) {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	return ""
}

// placeOf returns where a workload of the present task lives.
func (p *Prober) placeOf(w proto.Workload) jobwatch.Place { return p.placeAmong(p.jobs, w) }

// placeAmong returns where a workload lives. Its search path is nil until a runner has started.
func (p *Prober) placeAmong(jobs JobConfig, w proto.Workload) jobwatch.Place {
	place := jobwatch.Place{Folder: p.cfg.variable("OOMFLEET_WORKLOADS"), Home: p.cfg.variable("HOME")}
	if _, isCommand := w.Command(); isCommand {
		place.Folder = jobs.Commands[w.Name].Dir
	}
	if place.Folder != "" {
		place.Folder, _ = filepath.Abs(place.Folder) // it fails only if the agent's own folder is gone
	}
	place.Watch = jobs.Files[w.Name].Watch
	place.Ignore = jobs.Files[w.Name].Ignore
	if imported := p.imported.Load(); imported != nil {
		place.SearchPath = imported.SearchPath
	}
	return place
}

// ownFolders returns the folders of files that the agent brings into a run.
func (p *Prober) ownFolders() []string {
	work, _ := filepath.Abs(p.cfg.WorkDir) // as in placeOf
	folders := []string{
		filepath.Join(work, journalFolder),
		filepath.Join(work, recordingFolder),
		filepath.Join(work, scratchFolder),
		filepath.Join(work, "runner.py"),
		p.cfg.variable("OOMFLEET_VIRTUAL_CACHE"),
		p.cfg.variable("OOMFLEET_VIRTUAL_FOLDER"),
	}
	return slices.DeleteFunc(folders, func(folder string) bool { return folder == "" })
}

// noteImports reads what a new runner has imported. A simulated one keeps no journal.
func (p *Prober) noteImports(journal jobwatch.Journal) error {
	if journal.Path == "" {
		return nil
	}
	place := p.placeOf(proto.Workload{})
	place.SearchPath = nil
	run := jobwatch.Run{Journal: journal, Place: place, Ignored: p.ownFolders()}
	imported, err := p.files.Manifest(run)
	if err == nil && len(imported.SearchPath) > 0 {
		p.imported.Store(&imported)
	}
	return err
}

// findStaleImports returns what has changed since the runner imported it. Its children would still run the old code.
func (p *Prober) findStaleImports() proto.Parts {
	imported := p.imported.Load()
	if imported == nil {
		return nil
	}
	now := p.files.Values(p.placeOf(proto.Workload{}), imported.Parts.Sorted())
	stale := now.ChangedSince(imported.Parts)
	for _, part := range imported.Touched {
		if kind, _ := part.Split(); kind == proto.PartPackage || part.IsCode() {
			stale[part] = now[part]
		}
	}
	return stale
}

// addManifest says in an observation what its run has used.
func (p *Prober) addManifest(seen *observed, cell proto.Cell, journal jobwatch.Journal) error {
	imported := p.imported.Load()
	if imported == nil || journal.Path == "" {
		return nil
	}
	run := jobwatch.Run{Journal: journal, Place: p.placeOf(cell.Workload), Ignored: p.ownFolders()}
	withheld := p.cfg.findWithheld(cell)
	run.Withheld = slices.Sorted(maps.Keys(withheld))
	_, isCommand := cell.Workload.Command()
	if isCommand {
		run.Words = p.jobs.Commands[cell.Workload.Name].Words.For(cell)
		if program, err := exec.LookPath(run.Words[0]); err == nil && !cell.Workload.UsesAgentsTorch() {
			run.Words = append(run.Words, program) // it may be a script on the PATH
		}
	}
	used, err := p.files.Manifest(run)
	if err != nil {
		return err
	}
	if !isCommand { // it was forked from the runner
		used.Parts = used.Parts.With(imported.Parts)
		maps.DeleteFunc(used.Parts, func(part proto.Part, _ string) bool {
			kind, name := part.Split()
			return kind == proto.PartFile && run.Place.Ignores(name)
		})
		used.Touched = slices.AppendSeq(used.Touched, maps.Keys(p.findStaleImports()))
	}
	if cell.Workload.UsesAgentsTorch() {
		jobwatch.TieToTorch(used.Parts)
	}
	seen.Evidence.Manifest = &used.Manifest
	seen.Touched = used.Touched
	seen.Rewritten = used.Rewritten
	seen.Written = used.Written
	seen.LeftOut = used.LeftOut
	seen.Files = used.Files
	seen.loads = used.Loads
	switch {
	case !cell.Workload.IsUsersOwn(): // it runs our code, and not the script that is going to get its cap
	case used.TouchesSettings:
		seen.Evidence.Meters.SettingsUse = proto.SettingsTouched
	default:
		seen.Evidence.Meters.SettingsUse = proto.SettingsUntouched
	}
	for _, name := range used.Wanted {
		seen.Evidence.Habits.Withheld = append(seen.Evidence.Habits.Withheld, withheld[name])
	}
	return nil
}

// ReadParts returns the present values of a workload's files and packages, or false if the agent does not have that
// workload. It may be called during a run.
func (p *Prober) ReadParts(w proto.Workload, parts []proto.Part) (proto.Parts, bool) {
	jobs := p.latestJobs()
	place := p.placeAmong(jobs, w)
	if !jobs.hasWorkload(w, place.Folder) {
		return nil, false
	}
	return p.files.Values(place, parts), true
}

// ConfiguredParts returns the parts that Config.Files adds to a workload.
func (p *Prober) ConfiguredParts(w proto.Workload) (parts []proto.Part) {
	for _, pattern := range p.latestJobs().Files[w.Name].Watch {
		parts = append(parts, proto.NewPart(proto.PartFiles, pattern))
	}
	return parts
}

func (c JobConfig) hasWorkload(w proto.Workload, folder string) bool {
	if text, isCommand := w.Command(); isCommand {
		command, known := c.Commands[w.Name]
		return known && command.Words.String() == text
	}
	return !w.IsFunction() || folder != ""
}
