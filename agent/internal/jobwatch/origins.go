package jobwatch

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// noteSearchPath adds to the journal the archives that Python imports from, and the files that have led it to an
// editable install. It reads those before the journal begins.
func (c *collector) noteSearchPath() {
	holdsCode := map[string]bool{}
	for path, use := range c.noted.files {
		if use.ran && !c.findOrigin(path).isInstalled() {
			markUpwards(holdsCode, strings.TrimSuffix(path, ".py"))
		}
	}
	for _, folder := range c.noted.searchPath {
		for _, archive := range lists.Keep(upwards(folder), isFile) {
			c.noted.note(archive, use{ran: true})
		}
		for _, pointer := range c.packages.siteAt(folder).pointers {
			text, _ := readText(pointer, maxSettingsBytes)
			if slices.ContainsFunc(splitWords(text), func(word string) bool { return holdsCode[join(folder, word)] }) {
				c.noted.note(pointer, use{ran: true})
			}
		}
	}
}

// origin says who has installed a file. It is zero for one of the job's own.
type origin struct {
	// isBuiltIn marks the files of Python and of the agent, and the metadata of packages.
	isBuiltIn bool
	// owners are distributions in the site.
	site   string
	owners []string
}

func (o origin) isInstalled() bool { return o.isBuiltIn || len(o.owners) > 0 }

func (c *collector) findOrigin(path string) (found origin) {
	isStandard := isIn(path, c.noted.standard...) && !strings.Contains(path, "-packages/")
	isMetadata := strings.Contains(path, ".dist-info/") || strings.Contains(path, ".egg-info/")
	if isMetadata || isStandard || isIn(path, c.Ignored...) {
		return origin{isBuiltIn: true}
	}
	for _, folder := range c.noted.searchPath {
		if rest, inside := strings.CutPrefix(path, folder+"/"); inside && !found.isInstalled() {
			found = origin{site: folder, owners: c.packages.siteAt(folder).owners()[topLevel(rest)]}
		}
	}
	return found
}

// addPackages adds the distributions that the job has used, and returns its other files by their names.
func (c *collector) addPackages() map[string]use {
	own := entries{files: map[string]use{}}
	for path, use := range c.noted.files {
		origin := c.findOrigin(path)
		for _, name := range origin.owners {
			c.addPackage(origin.site, name)
		}
		if !origin.isInstalled() {
			own.note(c.namer.name(path), use)
		}
	}
	return own.files
}

func (c *collector) addPackage(folder, name string) {
	records := c.packages.siteAt(folder).records[name]
	if agents, _ := c.packages.find(name); agents != folder {
		name = c.namer.name(folder) + "/" + name
	}
	c.sources[proto.NewPart(proto.PartPackage, name)] = records
	c.sources[proto.NewPart(proto.PartInstall, name)] = records
}
