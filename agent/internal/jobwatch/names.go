package jobwatch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxLinks is how many links in a row are followed, so that a loop ends.
const maxLinks = 8

// Place is where a job lives on this host. Parts are named relative to it, so that hosts with other layouts agree.
type Place struct {
	// Folder is the one in which a command runs, or in which a workload function lies. It may be empty.
	Folder string
	Home   string
	// SearchPath is sys.path of the agent's own Python.
	SearchPath []string
	// Watch and Ignore are the patterns that the agent's configuration has for the job.
	Watch, Ignore []string
}

// resolve returns the path that a part's name stands for.
func (p Place) resolve(name string) string {
	if rest, inHome := strings.CutPrefix(name, "~/"); inHome {
		return filepath.Join(p.Home, rest)
	}
	return join(p.Folder, name)
}

// resolvePattern is resolve for a pattern, in which the place's folders stand for themselves whatever their names.
func (p Place) resolvePattern(pattern string) string {
	escape := strings.NewReplacer(`\`, `\\`, "[", `\[`, "*", `\*`, "?", `\?`).Replace
	return Place{Folder: escape(p.Folder), Home: escape(p.Home)}.resolve(pattern)
}

// namer has the names of some paths. Whatever lies below one of them is named through it. A file is thus named by the
// way that the job took to it, as in current/net.py, even if Python opened releases/7/net.py.
type namer map[string]string

func (p Place) namer() namer {
	return namer{p.Home: "~", realPath(p.Home): "~", p.Folder: ".", realPath(p.Folder): "."}
}

func (n namer) name(path string) string {
	for _, start := range upwards(path) {
		if name, found := n[start]; found {
			return strings.TrimPrefix(name+path[len(start):], "./")
		}
	}
	return path
}

// follow names the target of each link on a route after that link, unless it has a name or holds the link.
func (n namer) follow(route string, depth int) {
	if route == filepath.Dir(route) || depth > maxLinks || isIn(route, "/proc") {
		return
	}
	n.follow(filepath.Dir(route), depth)
	if target, err := os.Readlink(route); err == nil {
		if real := realPath(route); n[real] == "" && !isIn(route, real) {
			n[real] = n.name(route)
		}
		n.follow(join(realPath(filepath.Dir(route)), target), depth+1)
	}
}

func isLink(path string) bool { return stampFrom(os.Lstat(path)).mode&os.ModeSymlink != 0 }

// join returns a path that may be relative to a folder.
func join(folder, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(folder, path)
}

// upwards returns a path or a name, and then each of its folders except the root.
func upwards(path string) (paths []string) {
	for end := len(path); end > 0; end = strings.LastIndexByte(path[:end], '/') {
		paths = append(paths, path[:end])
	}
	return paths
}

func markUpwards(marked map[string]bool, path string) {
	for _, path := range upwards(path) {
		marked[path] = true
	}
}

// isIn reports whether a path is one of some folders or lies in one.
func isIn(path string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool {
		rest, isBelow := strings.CutPrefix(path, folder)
		return isBelow && (rest == "" || rest[0] == '/')
	})
}

// realPath follows the links of a path that exists.
func realPath(path string) string {
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return path
	}
	return real
}
