package proto

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Part names a file or package that a job uses: its PartKind, a space, and its name.
type Part string

// PartKind says how a part's value is found.
type PartKind string

const (
	// PartFile is named by its path, which is relative to the job's folder if it lies there. Its value is a digest.
	PartFile PartKind = "file"
	// PartLink is a path that leads through a symbolic link. Its value is a digest of where it leads.
	PartLink PartKind = "link"
	// PartFolder is one that the job has listed. Its value is a digest of the names of the settings files in it.
	PartFolder PartKind = "folder"
	// PartPackage is an installed Python distribution, and its value is the version. One outside the agent's own
	// environment is named with its folder, as in venv/lib/python3.12/site-packages/numpy.
	PartPackage PartKind = "package"
)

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

// Sorted returns the names: links, packages, and then files with the shortest paths first.
func (p Parts) Sorted() []Part {
	rank := func(part Part) int {
		kind, name := part.Split()
		if kind == PartFile || kind == PartFolder {
			return 2 + strings.Count(name, "/")
		}
		return slices.Index([]PartKind{PartLink, PartPackage}, kind)
	}
	return slices.SortedFunc(maps.Keys(p), func(a, b Part) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b))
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

// With returns p and as many further parts as fit into MaxPartsBytes. A part of both keeps its value from p.
func (p Parts) With(more Parts) Parts {
	merged := Parts{}
	maps.Copy(merged, p)
	size := p.Size()
	for _, part := range more.Sorted() {
		needs := len(part) + len(more[part])
		if _, has := merged[part]; !has && size+needs <= MaxPartsBytes {
			merged[part] = more[part]
			size += needs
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
	var names []string
	for _, part := range changed.First(describedParts).Sorted() {
		names = append(names, describePart(part, before[part], after[part]))
	}
	text := strings.Join(names, ", ")
	if rest := len(changed) - len(names) + more; rest > 0 {
		text += fmt.Sprintf(" and %d more", rest)
	}
	return text
}

func describePart(part Part, before, after string) string {
	kind, name := part.Split()
	if kind == PartPackage {
		name = name[strings.LastIndexByte(name, '/')+1:]
	}
	switch {
	case after == PartMissing:
		return name + " (missing)"
	case kind == PartPackage:
		return fmt.Sprintf("%s %s to %s", name, before, after)
	case kind == PartLink:
		return "the link " + name
	case kind == PartFolder:
		return "the files in " + name
	}
	return name
}
