package jobwatch

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// maxRecordBytes bounds a distribution's list of files. That of torch has about 2 MB.
	maxRecordBytes = 32 << 20
	// pointers are the files by which an editable install leads to its checkout.
	pointers = "*.pth *editable*.py"
	// forTorch joins the name of a package and the version of the torch that it came with.
	forTorch = " for torch "
)

// site is a folder of sys.path, with the distributions that are installed in it.
type site struct {
	// versions has each distribution's version by its normalized name.
	versions map[string]string
	// records has the path of each distribution's list of files. A botched upgrade leaves two.
	records  map[string][]string
	pointers []string
	// owners returns the distributions that have files under each of the folder's entries.
	owners func() map[string][]string
}

func readSite(folder string) (site, error) {
	entries, err := os.ReadDir(folder) // sys.path often names what does not exist
	s := site{versions: map[string]string{}, records: map[string][]string{}}
	for _, entry := range lists.Map(entries, fs.DirEntry.Name) {
		// An entry is like typing_extensions-4.12.2.dist-info or six-1.16.0-py3.12.egg-info.
		ending := filepath.Ext(entry)
		words := strings.Split(strings.TrimSuffix(entry, ending), "-")
		record := map[string]string{".dist-info": "RECORD", ".egg-info": "top_level.txt"}[ending]
		if is(pointers, entry) {
			s.pointers = append(s.pointers, filepath.Join(folder, entry))
		} else if record != "" && len(words) > 1 {
			name := strings.NewReplacer("_", "-", ".", "-").Replace(strings.ToLower(words[0]))
			s.versions[name] = strings.TrimPrefix(s.versions[name]+"/"+words[1], "/")
			s.records[name] = append(s.records[name], filepath.Join(folder, entry, record))
		}
	}
	s.owners = sync.OnceValue(s.findOwners)
	return s, err
}

func (s site) findOwners() map[string][]string {
	owners := map[string][]string{}
	for name, records := range s.records {
		for _, line := range slices.Concat(lists.Map(records, readRecord)...) {
			owners[topLevel(line)] = lists.AddNew(owners[topLevel(line)], name)
		}
	}
	return owners
}

// topLevel returns the module or package that a relative path, or a line of a record, begins with.
func topLevel(path string) string {
	return strings.TrimSuffix(path[:strings.IndexAny(path+"/", "/,")], ".py")
}

// readRecord returns the sorted lines of a list of files, without those that depend on the installer or on the
// environment's path: metadata, bytecode and launchers.
func readRecord(path string) []string {
	text, _ := readText(path, maxRecordBytes) // its modules then count one by one
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\r' || r == '\n' })
	slices.Sort(lines)
	return slices.DeleteFunc(lines, func(line string) bool {
		first, _, _ := strings.Cut(line, "/")
		isLauncher := first == ".." || first == "bin"
		return isLauncher || strings.HasSuffix(first, ".dist-info") || strings.Contains(line, "__pycache__/")
	})
}

// readInstall returns a digest of a distribution's files, followed by the text of its pointers, whose paths differ
// between hosts. It goes by the hashes that the installer has listed, and reads a file that has none.
func (r *Reader) readInstall(record string) (pointerText string, _ error) {
	folder := Place{Folder: filepath.Dir(filepath.Dir(record))}
	lines := readRecord(record)
	for i, line := range lines {
		switch name, hash, _ := strings.Cut(line, ","); {
		case !strings.Contains(name, "/") && is(pointers, name):
			text, _ := readText(folder.resolve(name), maxSettingsBytes)
			pointerText += "\n" + text
			lines[i] = name
		case strings.HasPrefix(hash, ",") || hash == "":
			lines[i] = r.digestFiles(folder, slices.Concat(folder.findFiles(name), folder.findFiles(name+".*")))
		}
	}
	return digestLines(lines) + pointerText, nil
}

// packages answers for one look at a job, and asks for each site only once.
type packages struct {
	reader *Reader
	place  Place
	namer  namer
	seen   map[string]site
}

func (r *Reader) newPackages(place Place) packages {
	return packages{r, place, place.namer(), map[string]site{}}
}

func (p packages) siteAt(folder string) site {
	if _, seen := p.seen[folder]; !seen {
		p.seen[folder] = p.reader.sites.get(folder, readSite)
	}
	return p.seen[folder]
}

// splitName returns the folders in which to look for a part, and its name without a folder.
func (p packages) splitName(partName string) (searchPath []string, name string) {
	folder, name := filepath.Split(partName)
	if folder == "" {
		return p.place.SearchPath, name
	}
	return []string{p.place.resolve(folder)}, name
}

// find returns the folder of the distribution that a part's name stands for, or "", and the name without a folder.
func (p packages) find(partName string) (folder, name string) {
	searchPath, name := p.splitName(partName)
	for _, folder := range searchPath {
		if p.siteAt(folder).versions[name] != "" {
			return folder, name
		}
	}
	return "", name
}

// addValue adds the value of a package's or an install's part, unless that belongs to another torch.
func (p packages) addValue(values proto.Parts, part proto.Part) {
	kind, partName := part.Split()
	partName, torch, comesWithTorch := strings.Cut(partName, forTorch)
	torchFolder, _ := p.find("torch")
	switch folder, name := p.find(partName); {
	case comesWithTorch && p.siteAt(torchFolder).versions["torch"] != torch:
	case folder == "":
		values[part] = proto.PartMissing
	case kind == proto.PartPackage:
		values[part] = p.siteAt(folder).versions[name]
	default:
		values[part] = digestLines(lists.Map(p.siteAt(folder).records[name], p.describe))
	}
}

// describe returns a text that is the same for equal installs, wherever the job's folder and the home folder lie.
func (p packages) describe(record string) string {
	words := splitWords(p.reader.installs.get(record, p.reader.readInstall))
	return strings.Join(lists.Map(words, p.namer.name), " ")
}

// TieToTorch changes the parts of a job that uses the agent's torch. The agent announces that torch with its stack, so
// torch and what may come with it count as changed only while torch's version stays.
func TieToTorch(parts proto.Parts) {
	torch := parts[proto.NewPart(proto.PartPackage, "torch")]
	for _, part := range parts.Sorted() {
		kind, name := part.Split()
		isPackage := kind == proto.PartPackage || kind == proto.PartInstall
		if !isPackage || strings.Contains(name, "/") || !is("torch triton pytorch-triton* nvidia-* cuda-*", name) {
			continue
		}
		if kind == proto.PartInstall {
			parts[part+proto.Part(forTorch+torch)] = parts[part]
		}
		delete(parts, part)
	}
}
