package jobwatch

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	// maxSettingsInFolder is how many files a job may read from one folder before they count as a data set.
	maxSettingsInFolder = 24
	// maxOutputs bounds the outputs that a manifest names.
	maxOutputs = 64
)

// Run is a run whose journal is to be read.
type Run struct {
	Journal Journal
	Place   Place
	// Words is its command line, if it has one.
	Words []string
	// Ignored are the folders of the agent's own files.
	Ignored []string
}

// Usage is what a run has used.
type Usage struct {
	proto.Manifest
	// Touched are the parts that something other than the run's Python code has changed since it began. The run may
	// have seen other values of them than the manifest has.
	Touched []proto.Part
	// SearchPath is the run's sys.path. It is empty if no Python process kept the journal.
	SearchPath []string
}

// Manifest reads the journal of a run that has ended. If its place has no search path, the run's own is taken.
func (r *Reader) Manifest(run Run) (Usage, error) {
	noted, err := run.Journal.load()
	if err != nil {
		return Usage{}, err
	}
	noted.searchPath = slices.DeleteFunc(noted.searchPath, run.ignores)
	if run.Place.SearchPath == nil {
		run.Place.SearchPath = noted.searchPath
	}
	c := collector{
		Run: run, reader: r, sites: r.newSites(), namer: run.Place.namer(), noted: noted,
		parts: proto.Parts{}, touched: map[proto.Part]bool{}, paths: map[proto.Part]string{},
	}
	c.addScripts(run.Words, []string{run.Place.Folder}, maxScriptDepth)
	c.addFiles()
	c.addFolders()
	c.addLinks()
	kept := proto.Parts{}.With(c.parts)
	return Usage{
		Manifest:   proto.Manifest{Parts: kept, Outputs: c.listOutputs(), Omitted: len(c.parts) - len(kept)},
		Touched:    slices.Sorted(maps.Keys(c.touched)),
		SearchPath: noted.searchPath,
	}, nil
}

func (run Run) ignores(path string) bool {
	return slices.ContainsFunc(run.Ignored, func(folder string) bool {
		_, inside := below(folder, path)
		return inside
	})
}

// collector sorts the entries of one journal into parts.
type collector struct {
	Run
	reader  *Reader
	sites   sites
	namer   namer
	noted   entries
	parts   proto.Parts
	touched map[proto.Part]bool
	// paths has the path under which each file was opened.
	paths map[proto.Part]string
	// outputFolders are those that the job both listed and wrote to.
	outputFolders []proto.Part
}

func (c *collector) add(part proto.Part, value string, at stamp) {
	c.parts[part] = value
	if at.changedSince(c.Journal.began) {
		c.touched[part] = true
	}
}

func (c *collector) addFiles() {
	settings := map[string][]string{} // by folder
	for path := range c.noted.read {
		switch {
		case c.noted.written[path] || c.ignores(path) || c.addPackage(path):
		case IsCode(path):
			c.addCode(path)
		case c.mayHoldSettings(path):
			settings[filepath.Dir(path)] = append(settings[filepath.Dir(path)], path)
		}
	}
	for _, paths := range settings {
		for _, path := range withoutDataSet(paths) {
			c.addSettings(path)
		}
	}
}

// withoutDataSet drops the files of one folder that are many, and have the same ending.
func withoutDataSet(paths []string) []string {
	counts := map[string]int{}
	for _, path := range paths {
		counts[filepath.Ext(path)]++
	}
	return slices.DeleteFunc(paths, func(path string) bool { return counts[filepath.Ext(path)] > maxSettingsInFolder })
}

// addPackage reports whether a file was installed, by itself or with Python, and adds the distributions of a module.
func (c *collector) addPackage(path string) bool {
	folder, rest := c.findFolder(path)
	if folder == "" {
		return false
	}
	if slices.Contains(c.noted.standard, folder) || slices.Contains(c.noted.standard, filepath.Dir(folder)) {
		if !strings.HasSuffix(folder, "-packages") {
			return true
		}
	}
	site := c.sites.at(folder)
	if _, _, isMetadata := parseDistribution(strings.Split(rest, "/")[0]); isMetadata {
		return true
	}
	owners := site.owners()[topLevel(rest)]
	if IsCode(path) {
		for _, name := range owners {
			c.addDistribution(folder, name)
		}
	}
	return len(owners) > 0 || (strings.HasSuffix(folder, "-packages") && !IsCode(path))
}

// findFolder returns the innermost folder of the search path that has a file, and the rest of the file's path.
func (c *collector) findFolder(path string) (folder, rest string) {
	for _, candidate := range c.noted.searchPath {
		if relative, inside := below(candidate, path); inside && len(candidate) > len(folder) {
			folder = candidate
			rest = relative
		}
	}
	return folder, rest
}

func (c *collector) addDistribution(folder, name string) {
	partName := name
	if c.sites.find(c.Place.SearchPath, name) != folder {
		partName = c.namer.name(folder) + "/" + name
	}
	site := c.sites.at(folder)
	at := site.stamp
	if at.changedSince(c.Journal.began) { // the job may only have written beside it
		at = site.stampOf(folder, name)
	}
	c.add(proto.NewPart(proto.PartPackage, partName), site.versions[name], at)
}

func (c *collector) addCode(path string) {
	name := c.namer.name(path)
	if isGenerated(name) || isSystemFile(name) {
		return
	}
	found := c.reader.readFile(path, maxCodeBytes)
	if found.value != proto.PartMissing && found.value != unreadable {
		c.addFile(path, found)
	}
}

func (c *collector) mayHoldSettings(path string) bool {
	name := c.namer.name(path)
	isOthers := isSystemFile(name) || isPrivate(name) || isGenerated(name)
	return !isOthers && !isData(name)
}

// addSettings adds a small text file. It also adds one that the job looked for in its own folder and did not find.
func (c *collector) addSettings(path string) {
	found := c.reader.readFile(path, maxSettingsBytes)
	_, isOwn := below(realPath(c.Place.Folder), path)
	isOptional := found.value == proto.PartMissing && isOwn && hasSettingsEnding(path)
	if found.isText || isOptional {
		c.addFile(path, found)
	}
}

func (c *collector) addFile(path string, found file) {
	part := proto.NewPart(proto.PartFile, c.namer.name(path))
	c.paths[part] = path
	c.add(part, found.value, found.stamp)
}

// addLinks adds the links behind which files were opened under their real names, as Python does with the modules
// beside a script. When such a link is switched to a new release, those files stay as they are.
func (c *collector) addLinks() {
	for _, route := range c.noted.routes {
		real := realPath(route)
		if c.namer.name(real) == c.namer.name(route) || c.ignores(route) {
			continue
		}
		folder := real
		if IsCode(route) || c.noted.read[route] {
			folder = filepath.Dir(real)
		}
		if c.hasFileIn(folder) {
			c.parts[proto.NewPart(proto.PartLink, c.namer.name(route))] = linkValue(c.namer, route)
		}
	}
}

func (c *collector) hasFileIn(folder string) bool {
	for _, path := range c.paths {
		if _, inside := below(folder, path); inside {
			return true
		}
	}
	return false
}

// listOutputs returns the files that the job wrote, and that a run which only reads them would take for parts.
func (c *collector) listOutputs() []proto.Part {
	outputs := proto.Parts{}
	for _, folder := range c.outputFolders {
		outputs[folder] = ""
	}
	for path := range c.noted.written {
		name := c.namer.name(path)
		if c.ignores(path) || isGenerated(name) || !(IsCode(path) || c.mayHoldSettings(path)) {
			continue
		}
		if c.reader.readFile(path, maxSettingsBytes).isText {
			outputs[proto.NewPart(proto.PartFile, name)] = ""
		}
	}
	return outputs.First(maxOutputs).Sorted()
}
