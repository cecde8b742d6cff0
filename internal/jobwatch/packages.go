package jobwatch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/proto"
)

// maxRecordBytes bounds a distribution's list of files. That of torch has about 2 MB.
const maxRecordBytes = 32 << 20

// site is a folder of sys.path, with the distributions that are installed in it.
type site struct {
	stamp
	// versions has each distribution's version by its normalized name.
	versions map[string]string
	// metadata has each distribution's name by its .dist-info or .egg-info entry.
	metadata map[string]string
	// owners returns the distributions that have files under each of the folder's entries.
	owners func() map[string][]string
}

// sites are the folders that one look has seen, so that it asks for each only once.
type sites struct {
	reader *Reader
	seen   map[string]*site
}

func (r *Reader) newSites() sites { return sites{r, map[string]*site{}} }

// at returns the site in a folder. One that cannot be read is empty.
func (s sites) at(folder string) *site {
	if s.seen[folder] == nil {
		s.seen[folder] = s.reader.readSite(folder)
	}
	return s.seen[folder]
}

// readSite lists a folder again if its entries have changed, as they do whenever a distribution is installed.
func (r *Reader) readSite(folder string) *site {
	now, _ := stampOf(folder) // sys.path often names what does not exist
	if known, found := r.folders.get(folder); found && known.stamp == now {
		return known
	}
	settled := now.isSettled()
	entries, err := os.ReadDir(folder)
	versions := map[string]string{}
	metadata := map[string]string{}
	for _, entry := range entries {
		name, version, isDistribution := parseDistribution(entry.Name())
		if isDistribution {
			metadata[entry.Name()] = name
			// A botched upgrade leaves two versions.
			versions[name] = strings.TrimPrefix(versions[name]+"/"+version+commitOf(folder, entry.Name()), "/")
		}
	}
	owners := sync.OnceValue(func() map[string][]string { return findOwners(folder, metadata) })
	found := &site{now, versions, metadata, owners}
	if settled && (err == nil || !now.mode.IsDir()) {
		r.folders.put(folder, found)
	}
	return found
}

// stampOf returns the stamp of a distribution's metadata, or zero.
func (s *site) stampOf(folder, name string) stamp {
	for entry, owner := range s.metadata {
		if owner == name {
			at, _ := stampOf(filepath.Join(folder, entry)) // the next look finds that it is gone
			return at
		}
	}
	return stamp{}
}

// parseDistribution reads a name like typing_extensions-4.12.2.dist-info or six-1.16.0-py3.12.egg-info.
func parseDistribution(entry string) (name, version string, ok bool) {
	ending := filepath.Ext(entry)
	words := strings.Split(strings.TrimSuffix(entry, ending), "-")
	if len(words) < 2 || (ending != ".dist-info" && ending != ".egg-info") {
		return "", "", false
	}
	return strings.NewReplacer("_", "-", ".", "-").Replace(strings.ToLower(words[0])), words[1], true
}

// findOwners reads which entries of a folder belong to each distribution. metadata has their names by their entries.
func findOwners(folder string, metadata map[string]string) map[string][]string {
	owners := map[string][]string{}
	for entry, name := range metadata {
		list := "RECORD"
		if filepath.Ext(entry) == ".egg-info" {
			list = "top_level.txt"
		}
		text, _ := readAtMost(filepath.Join(folder, entry, list), maxRecordBytes) // its files then count one by one
		for line := range strings.Lines(string(text)) {
			top := topLevel(line)
			if !slices.Contains(owners[top], name) {
				owners[top] = append(owners[top], name)
			}
		}
	}
	return owners
}

// topLevel returns the module or package that a relative path, or a line of a RECORD, begins with.
func topLevel(path string) string {
	if end := strings.IndexAny(path, "/.,\r\n"); end >= 0 {
		return path[:end]
	}
	return path
}

// find returns the first folder of a search path that has a distribution, or "".
func (s sites) find(searchPath []string, name string) string {
	for _, folder := range searchPath {
		if s.at(folder).versions[name] != "" {
			return folder
		}
	}
	return ""
}

// version returns the value of a package's part.
func (s sites) version(place Place, partName string) string {
	folder, name := filepath.Split(partName)
	searchPath := place.SearchPath
	if folder != "" {
		searchPath = []string{filepath.Clean(place.resolve(folder))}
	}
	found := s.find(searchPath, name)
	if found == "" {
		return proto.PartMissing
	}
	return s.at(found).versions[name]
}
