package proto

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Part names a file or package that a job uses: its PartKind, a space, and its name.
type Part string

// PartKind says how a part's value is found.
type PartKind string

const (
	// PartFile is named by its path, which is relative to the job's folder if it lies there. Its value is a digest.
	PartFile PartKind = "file"
	// PartFiles is a pattern, like conf/*.yaml. Its value is a digest of the names and contents of its files.
	PartFiles PartKind = "files"
	// PartSize is a large binary file, such as one of weights, and is named like a PartFile. Its value is its size.
	PartSize PartKind = "size"
	// PartLink is a path that leads through a symbolic link. Its value is a digest of where it leads.
	PartLink PartKind = "link"
	// PartFolder is one that the job has listed. Its value is a digest of the names of the settings files in it.
	PartFolder PartKind = "folder"
	// PartPackage is an installed Python distribution, and its value is the version. One outside the agent's own
	// environment is named with its folder, as in venv/lib/python3.12/site-packages/numpy.
	PartPackage PartKind = "package"
	// PartInstall is named like a PartPackage. Its value is a digest of the files that the distribution has installed.
	PartInstall PartKind = "install"
	// PartModules names modules that the job has looked for in vain, like apex,xformers. A folder may come first, as
	// for a PartPackage. Its value lists those of them that exist.
	PartModules PartKind = "modules"
)

// WatchRules numbers the rules by which agents choose a job's parts. Those of 0.8.0 had no number.
const WatchRules = 2

// PartRules is in every manifest that follows numbered rules. Its value is WatchRules, and no agent looks it up.
const PartRules Part = "rules watching"

// PartMissing is the value of a part that does not exist.
const PartMissing = "missing"

// MaxPartsBytes bounds the names and values of a job's parts. It is enough for about a thousand files.
const MaxPartsBytes = 64 << 10

// NewPart returns the part of a kind with a name.
func NewPart(kind PartKind, name string) Part { return Part(string(kind) + " " + name) }

// Split returns the kind and the name.
func (p Part) Split() (PartKind, string) {
	kind, name, _ := strings.Cut(string(p), " ")
	return PartKind(kind), name
}

// IsCode reports whether a part is a module, an archive of modules or a shell script, as far as its name tells.
func (p Part) IsCode() bool {
	kind, name := p.Split()
	endings := []string{".py", ".pyc", ".so", ".pyz", ".pex", ".egg", ".whl", ".sh", ".bash"}
	return kind == PartFile && slices.Contains(endings, path.Ext(name))
}

// rank is lower for the parts that matter more.
func (p Part) rank() int {
	first := []PartKind{PartLink, PartFiles, PartPackage, PartInstall}
	kind, _ := p.Split()
	switch {
	case p.IsCode():
		return len(first)
	case kind == PartFile || kind == PartFolder || kind == PartSize:
		return len(first) + 1
	case kind == PartModules:
		return len(first) + 2
	}
	return slices.Index(first, kind)
}

// Parts has the value of each part. It never holds a file's contents.
type Parts map[Part]string

// ChangedSince returns those of p that have another value in old. Parts that one side lacks are not compared.
func (p Parts) ChangedSince(old Parts) Parts {
	changed := Parts{}
	for part, was := range old {
		if now, has := p[part]; has && now != was {
			changed[part] = now
		}
	}
	return changed
}

// HasCurrentRules reports whether the parts were chosen by WatchRules. Those of 0.8.0 may lack files and installs.
func (p Parts) HasCurrentRules() bool { return p[PartRules] == strconv.Itoa(WatchRules) }

// Sorted returns the names: links, patterns, packages, code and other files, each with the shortest paths first.
func (p Parts) Sorted() []Part {
	depth := func(part Part) int { return strings.Count(string(part), "/") }
	return slices.SortedFunc(maps.Keys(p), func(a, b Part) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(depth(a), depth(b)), cmp.Compare(a, b))
	})
}

// First returns at most n parts, in the order of Sorted.
func (p Parts) First(n int) Parts {
	first := Parts{}
	for _, part := range p.Sorted()[:min(n, len(p))] {
		first[part] = p[part]
	}
	return first
}

// Size returns the bytes of all names and values.
func (p Parts) Size() int {
	size := 0
	for part, value := range p {
		size += len(part) + len(value)
	}
	return size
}

// With returns the parts of both, as far as they fit into MaxPartsBytes in the order of Sorted, so that other files
// never keep code out. A part of both keeps its value from p.
func (p Parts) With(more Parts) Parts {
	merged := Parts{}
	maps.Copy(merged, more)
	maps.Copy(merged, p)
	size := 0
	for _, part := range merged.Sorted() {
		size += len(part) + len(merged[part])
		if size > MaxPartsBytes {
			delete(merged, part)
		}
	}
	return merged
}

// describedParts is how many parts DescribeChange names.
const describedParts = 3

// DescribeChange lists the parts that differ, like "transformers 5.1 to 5.2, job.py". more counts further ones that
// are not known by name. It returns "" if nothing differs.
func DescribeChange(before, after Parts, more int) string {
	changed := after.ChangedSince(before)
	maps.DeleteFunc(changed, func(part Part, _ string) bool {
		kind, name := part.Split()
		return kind == PartInstall && changed[NewPart(PartPackage, name)] != "" // the new version says it all
	})
	var names []string
	for _, part := range changed.First(describedParts).Sorted() {
		names = append(names, describePart(part, before[part], after[part]))
	}
	text := strings.Join(names, ", ")
	if rest := len(changed) - len(names) + more; rest > 0 {
		text += fmt.Sprintf(" and %d more", rest)
	}
	if slices.ContainsFunc(changed.First(describedParts).Sorted(), Part.isSize) {
		text += " (if a large file holds no weights, list it in the agents' files.ignore)"
	}
	return text
}

func (p Part) isSize() bool {
	kind, _ := p.Split()
	return kind == PartSize
}

func describePart(part Part, before, after string) string {
	kind, name := part.Split()
	if kind == PartPackage || kind == PartInstall {
		name = name[strings.LastIndexByte(name, '/')+1:]
	}
	switch {
	case after == PartMissing:
		return name + " (missing)"
	case kind == PartSize && before != PartMissing:
		return fmt.Sprintf("%s from %s to %s", name, before, after)
	case kind == PartPackage:
		return fmt.Sprintf("%s %s to %s", name, before, after)
	case kind == PartInstall:
		return name + " (reinstalled)"
	case kind == PartModules:
		return "whether " + strings.Join(differingNames(before, after), ", ") + " can be imported"
	case kind == PartLink:
		return "the link " + name
	case kind == PartFolder:
		return "the files in " + name
	}
	return name
}

// NoModules is the value of a PartModules of which none exists.
const NoModules = "none"

// differingNames returns the modules that only one of two values of a PartModules lists.
func differingNames(before, after string) []string {
	was := strings.Split(before, ", ")
	is := strings.Split(after, ", ")
	return slices.DeleteFunc(slices.Concat(was, is), func(name string) bool {
		return name == NoModules || (slices.Contains(was, name) && slices.Contains(is, name))
	})
}
