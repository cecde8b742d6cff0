// Package wiretest holds documents that cross a version to golden files, one
// folder a version: testdata/wire/v1, v2 and so on beside the test. It owns the
// comparison and a document of each type with every field set. It refuses to
// know any document: a test names them.
//
// Today's code reads the files of every version, and what it writes is held to them: all
// that an old reader knows is still there. A document that is stored keeps its files of all
// releases, and one that only passes between processes keeps that of the last release.
//
// A new field fails the test until the newest version's files have it. To change a document
// after a release, copy the newest folder to the next number, change the code, run go test
// ./proto ./storage/registry ./coordinator/api ./agent -rewrite, and read the difference: the
// older folders must not have changed. A change of what the log means also needs an entry in
// the table of storage/registry/features.go.
//
// Start reading at Check.
package wiretest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Root is where a package's golden files lie.
const Root = "testdata/wire"

// Rewriting reports whether the test was started with -rewrite: then the newest
// version's files are written anew, which is right until that version is released.
func Rewriting() bool {
	f := flag.Lookup("rewrite")
	return f != nil && f.Value.String() == "true"
}

// Flag defines -rewrite, for a variable of the package's test.
func Flag() *bool {
	return flag.Bool("rewrite", false, "write the golden files of the newest version anew")
}

// Document is one kind of document.
type Document struct {
	// Name is its file's, with the ending.
	Name string
	// Full is a document with every field set, as today's code writes it.
	Full []byte
	// Again reads a document and writes what it has read.
	Again func(text []byte) ([]byte, error)
	// Strict documents refuse a field that they do not know; others pass over it.
	Strict bool
	// removed are the paths of the fields that older files may have, and today's code passes over.
	removed []string
}

// Without returns the document with leave to lose some fields, named by paths like .coefficients[].split.
func (d Document) Without(paths ...string) Document {
	d.removed = paths
	return d
}

func (d Document) isRemoved(path string) bool { return slices.Contains(d.removed, path) }

// Versions are the folders, oldest first.
func Versions(t *testing.T) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(Root, "v*"))
	if err != nil || len(found) == 0 {
		t.Fatalf("no golden files in %s (%v)", Root, err)
	}
	slices.SortFunc(found, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	return found
}

// Check reads every golden file of every version with today's code, and holds
// what that writes to it: all that the old reader knows is there, under the same
// names, with the same values. The newest version's file is today's full document,
// so that no field is left out of this.
func Check(t *testing.T, documents []Document) {
	t.Helper()
	versions := Versions(t)
	newest := versions[len(versions)-1]
	for _, d := range documents {
		t.Run(d.Name, func(t *testing.T) {
			Golden(t, filepath.Join(newest, d.Name), d.Full)
			for _, v := range versions {
				text, err := os.ReadFile(filepath.Join(v, d.Name))
				if os.IsNotExist(err) && v != newest {
					continue // that version had none, or it is no longer kept
				}
				must(t, err)
				got, err := d.Again(text)
				if err != nil {
					t.Errorf("%s cannot be read: %v", v, err)
					continue
				}
				if lost := slices.DeleteFunc(ListLost(t, text, got), d.isRemoved); len(lost) > 0 {
					t.Errorf("a reader of %s would miss %v in\n%s", v, lost, got)
				}
			}
			d.unknown(t)
		})
	}
}

// unknown adds a field of a version to come.
func (d Document) unknown(t *testing.T) {
	t.Helper()
	text := bytes.Replace(d.Full, []byte("{"), []byte(`{"of_a_version_to_come":{"a":[1]},`), 1)
	got, err := d.Again(text)
	if d.Strict {
		if err == nil {
			t.Errorf("a field that this build would leave out is taken: %s", got)
		}
		return
	}
	if err != nil {
		t.Errorf("a field of a version to come: %v", err)
	} else if lost := ListLost(t, d.Full, got); len(lost) > 0 {
		t.Errorf("with a field of a version to come, %v is lost", lost)
	}
}

// Golden holds text to a file, and writes the file with -rewrite.
func Golden(t *testing.T, path string, text []byte) {
	t.Helper()
	if Rewriting() {
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, text, 0o644))
	}
	want, err := os.ReadFile(path)
	must(t, err)
	if !bytes.Equal(bytes.TrimSpace(text), bytes.TrimSpace(want)) {
		t.Errorf("today's document is not %s any more. If that version is released, add the next one (see package wiretest); "+
			"if not, run this test with -rewrite and read the difference.\ngot  %s\nwant %s", path, text, want)
	}
}

// ListLost returns the paths to the values of an old JSON document that a newer one lacks, or has otherwise.
func ListLost(t *testing.T, old, now []byte) []string {
	t.Helper()
	return slices.Compact(missing(value(t, old), value(t, now), ""))
}

func value(t *testing.T, text []byte) any {
	t.Helper()
	var v any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	return v
}

// missing are the places of old that now lacks or has otherwise.
func missing(old, now any, at string) (lost []string) {
	switch o := old.(type) {
	case map[string]any:
		n, ok := now.(map[string]any)
		if !ok {
			return []string{at}
		}
		for name, value := range o {
			lost = append(lost, missing(value, n[name], at+"."+name)...)
		}
	case []any:
		n, ok := now.([]any)
		if !ok || len(n) != len(o) {
			return []string{at}
		}
		for i := range o {
			lost = append(lost, missing(o[i], n[i], at+"[]")...)
		}
	default:
		if old != now {
			lost = append(lost, at)
		}
	}
	slices.Sort(lost)
	return lost
}

// must ends the test on an error.
func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
