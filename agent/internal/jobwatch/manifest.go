package jobwatch

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/agent/internal/forking"
	"github.com/oomfleet/oomfleet/agent/internal/leftover"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// maxOutputs bounds the outputs that a manifest names.
	maxOutputs = 64
	// maxCodeBytes is the room for the names and digests of single modules. It leaves some for packages and settings.
	maxCodeBytes = proto.MaxPartsBytes / 2
)

// Run is a run whose journal is to be read.
type Run struct {
	Journal Journal
	Place   Place
	// Words is its command line, if it has one.
	Words []string
	// Ignored are the folders of the agent's own files.
	Ignored []string
	// Withheld are the names of the agent's variables that it did not get.
	Withheld []string
}

// Usage is what a run has used.
type Usage struct {
	proto.Manifest
	// Touched are the parts whose inode has changed since the run began, so that it may have seen other values than the
	// manifest has. Rewritten are those of them that also got a new modification time.
	Touched, Rewritten []proto.Part
	// Written are all files that the job has opened for writing, renamed or removed.
	Written []proto.Part
	// LeftOut says of each other file that the job used why it is not watched.
	LeftOut map[string]string
	// SearchPath is the run's sys.path. It is empty if no Python process kept the journal.
	SearchPath []string
	// Files is zero for a built-in workload.
	Files leftover.Files
	// Wanted are those of Run.Withheld that the job has asked for.
	Wanted []string
	// Loads is what a warm interpreter's plan is made from.
	Loads []forking.Load
	// TouchesSettings is as proto.SettingsTouched.
	TouchesSettings bool
}

// collector sorts the entries of one journal into parts.
type collector struct {
	Run
	used     Usage
	reader   *Reader
	packages packages
	namer    namer
	noted    entries
	// namedFolders are those that the command line and its scripts name.
	namedFolders []string
	// shellTexts are the command line and its shell scripts.
	shellTexts []string
	// sources has the parts that were found so far, each with the files that its value comes from.
	sources map[proto.Part][]string
	outputs proto.Parts
}

// newCollector takes the text of a run's journal.
func (r *Reader) newCollector(run Run, text string) *collector {
	noted := parseJournal(text)
	noted.searchPath = slices.DeleteFunc(noted.searchPath, func(path string) bool { return isIn(path, run.Ignored...) })
	if run.Place.SearchPath == nil {
		run.Place.SearchPath = noted.searchPath
	}
	return &collector{
		Run: run, reader: r, packages: r.newPackages(run.Place), namer: run.Place.namer(), noted: noted,
		used:    Usage{LeftOut: map[string]string{}, SearchPath: noted.searchPath},
		sources: map[proto.Part][]string{}, outputs: proto.Parts{},
	}
}

// readRun reads the journal of a run that has ended, and finds the paths that its command names.
func (r *Reader) readRun(run Run) (*collector, error) {
	text, err := run.Journal.Read()
	if err != nil {
		return nil, err
	}
	c := r.newCollector(run, text)
	c.shellTexts = []string{strings.Join(run.Words, " ")}
	words := append(splitWords(strings.Join(run.Words, " ")), c.noted.scripts...)
	c.readCommand(words, []string{run.Place.Folder})
	c.noteTestedWeights()
	c.followRoutes()
	return c, nil
}

// Manifest returns what a run that has ended has used. If its place has no search path, the run's own is taken.
func (r *Reader) Manifest(run Run) (Usage, error) {
	c, err := r.readRun(run)
	if err != nil {
		return Usage{}, err
	}
	c.noteSearchPath()
	own := c.addPackages()
	c.addFiles(own)
	c.addFolders(own)
	c.addMissingModules()
	c.addMissingSubmodules()
	c.used.TouchesSettings = c.touchesSettings()
	for _, pattern := range append(c.groupModules(), run.Place.Watch...) {
		c.sources[proto.NewPart(proto.PartFiles, pattern)] = lists.Map(run.Place.findFiles(pattern), run.Place.resolve)
	}
	c.readValues()
	c.used.Outputs = c.outputs.First(maxOutputs).Sorted()
	c.used.Wanted = c.findWanted()
	c.used.Loads = c.listLoads()
	c.used.Files = c.readLooks()
	return c.used, nil
}

// followRoutes learns the links on the job's way to its files. If a script is itself a link, no name through it
// reaches the modules beside its target, so that link becomes a part.
func (c *collector) followRoutes() {
	for _, route := range c.noted.routes {
		c.namer.follow(route, 0)
		hasNamedFolder := c.namer[filepath.Dir(realPath(route))] != ""
		isLinkedCode := c.noted.files[route].ran && isLink(route)
		if isLinkedCode && !hasNamedFolder && !c.findOrigin(route).isInstalled() {
			c.sources[proto.NewPart(proto.PartLink, c.namer.name(route))] = []string{route}
		}
	}
}

// groupModules takes out the modules of a job that has too many for a manifest, and returns patterns that cover them.
func (c *collector) groupModules() (patterns []string) {
	code := lists.Keep(slices.Collect(maps.Keys(c.sources)), proto.Part.IsCode)
	if c.reader.Values(c.Place, code).Size() <= maxCodeBytes {
		return nil
	}
	maps.DeleteFunc(c.sources, func(part proto.Part, _ []string) bool { return part.IsCode() })
	return lists.Distinct(code, patternOfSiblings)
}

// patternOfSiblings turns "file a/b.py" into a/*.py.
func patternOfSiblings(part proto.Part) string {
	_, name := part.Split()
	return filepath.Join(filepath.Dir(name), "*"+filepath.Ext(name))
}

// readValues looks for changes only after it has read the values, so that none can slip in between.
func (c *collector) readValues() {
	values := c.reader.Values(c.Place, slices.Collect(maps.Keys(c.sources)))
	values[proto.PartRules] = strconv.Itoa(proto.WatchRules)
	c.used.Parts = values.With(nil)
	c.used.Omitted = len(values) - len(c.used.Parts)
	for _, part := range values.Sorted() {
		if _, name := part.Split(); c.used.Parts[part] == "" {
			c.used.LeftOut[name] = "no room"
		} else if slices.ContainsFunc(c.sources[part], c.wasTouched) {
			c.used.Touched = append(c.used.Touched, part)
		}
	}
	c.used.Rewritten = lists.Keep(c.used.Touched, func(part proto.Part) bool {
		return c.Journal.covers(stampOf(c.sources[part][0]).modified)
	})
}

// wasTouched reports whether a file, or a link on the way to it, has changed since the run began. An empty file does
// not count: libraries touch those all the time.
func (c *collector) wasTouched(path string) bool {
	isNewLink := func(path string) bool { return isLink(path) && c.Journal.covers(stampFrom(os.Lstat(path)).changed) }
	at := stampOf(path)
	return (at.size > 0 && c.Journal.covers(at.changed)) || slices.ContainsFunc(upwards(path), isNewLink)
}
