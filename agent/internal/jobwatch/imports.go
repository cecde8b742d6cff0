package jobwatch

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A job also changes when an import finds something else than before, although no file that ran has changed.

const (
	// modulesPerPart and maxModuleName keep the name of a part short enough to be stored.
	modulesPerPart = 16
	maxModuleName  = 40
)

// addMissingModules adds the modules that the job has looked for in vain, as it does for optional packages. They are
// watched along the agent's search path, and in each further folder of the job's own.
func (c *collector) addMissingModules() {
	folders := []string{""}
	for _, folder := range c.noted.searchPath {
		isStandard := c.findOrigin(folder + "/").isBuiltIn
		if !isStandard && !slices.Contains(c.Place.SearchPath, folder) && stampOf(folder).mode.IsDir() {
			folders = append(folders, c.namer.name(folder)+"/")
		}
	}
	c.watchModules(folders, c.noted.missing)
}

// addMissingSubmodules adds those that the job's own packages have looked for in vain, such as an optional extension.
// An installed package gets a new one only by being installed again.
func (c *collector) addMissingSubmodules() {
	for _, paths := range lists.Group(c.noted.missingSubmodules, filepath.Dir) {
		folder := filepath.Dir(paths[0])
		name := c.namer.name(folder)
		isOthers := c.findOrigin(folder+"/").isInstalled() || is(compiled, name) || c.Place.Ignores(name)
		if !isOthers && stampOf(folder).mode.IsDir() {
			c.watchModules([]string{name + "/"}, lists.Map(paths, filepath.Base))
		}
	}
}

// watchModules adds the parts that say which of some modules each folder has. "" stands for the agent's search path.
func (c *collector) watchModules(folders, modules []string) {
	var names []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(modules))) {
		if len(name) > maxModuleName || strings.ContainsAny(name, "/,") {
			c.used.LeftOut[name] = "missing module with an unusual name"
		} else {
			names = append(names, name)
		}
	}
	for some := range slices.Chunk(names, modulesPerPart) {
		for _, folder := range folders {
			c.sources[proto.NewPart(proto.PartModules, folder+strings.Join(some, ","))] = nil
		}
	}
}

// findModules returns those of a part's modules that exist now.
func (p packages) findModules(partName string) string {
	searchPath, names := p.splitName(partName)
	listings := lists.Map(searchPath, func(folder string) string { return p.reader.modules.get(folder, listModules) })
	found := lists.Keep(strings.Split(names, ","), func(name string) bool {
		return slices.ContainsFunc(listings, func(all string) bool { return strings.Contains(all, "/"+name+"/") })
	})
	return cmp.Or(strings.Join(found, ", "), proto.NoModules)
}

// listModules returns the modules and packages in a folder, each between slashes. A folder without __init__.py does
// not count, since outputs have names like wandb too. An editable install is known by its distribution's name.
func listModules(folder string) (string, error) {
	entries, err := os.ReadDir(folder)
	var names []string
	for _, entry := range entries {
		name := entry.Name()
		isModule := slices.Contains([]string{".py", ".so", ".dist-info"}, filepath.Ext(name))
		if isModule {
			names = append(names, name[:strings.IndexAny(name, ".-")])
		} else if !entry.Type().IsRegular() && isPackage(filepath.Join(folder, name)) {
			names = append(names, name)
		}
	}
	return "/" + strings.Join(names, "/") + "/", err
}

func isPackage(folder string) bool { return isFile(filepath.Join(folder, "__init__.py")) }

// markHidden returns what is added to the digest of a module beside a package of the same name, which Python prefers.
func markHidden(path string) string {
	if folder, isModule := strings.CutSuffix(path, ".py"); isModule && isPackage(folder) {
		return " hidden"
	}
	return ""
}
