package plan

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/tools/foldplan"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/tools/lengthfile"
)

// maxProteins bounds the memory of the command at a few GiB.
const maxProteins = 10_000_000

var (
	fastaFile = regexp.MustCompile(`(?i)\.(fa|faa|fas|fsa|fasta|pep|aa)(\.gz)?$`)
	tableFile = regexp.MustCompile(`(?i)\.(csv|tsv|xlsx|txt)(\.gz)?$`)
)

// readInput reads files and folders. Its notes name what it left out of the folders.
func (o *options) readInput(paths []string, spool foldplan.Spool) (input *foldplan.Input, notes []string, err error) {
	input = foldplan.NewInput(spool, maxProteins)
	seen := map[string]bool{}
	for _, path := range paths {
		files, note, err := listFiles(path)
		if err != nil {
			return nil, nil, exitcode.WrongInput(err)
		}
		notes = lists.AddNew(notes, note)
		for _, file := range files {
			if seen[filepath.Clean(file)] {
				continue
			}
			seen[filepath.Clean(file)] = true
			if err := o.readFile(input, file, spool != nil); err != nil {
				return nil, nil, err
			}
		}
	}
	return input, notes, exitcode.WrongInput(input.CheckProteins())
}

func (o *options) readFile(input *foldplan.Input, path string, needsSequences bool) error {
	in, name, err := o.Input(path, "the proteins")
	if err != nil {
		return err
	}
	defer in.Close()
	err = input.Read(name, in)
	if err == nil && needsSequences {
		err = input.CheckSequences()
	}
	if err != nil {
		return exitcode.Usagef("%s: %w", name, err)
	}
	return nil
}

// listFiles returns a folder's FASTA files, or else its tables, or else the files of its folder
// "seqs", which is where ProteinMPNN writes. Any other path is returned as it is.
func listFiles(path string) (files []string, note string, err error) {
	if path == "-" || !isFolder(path) {
		return []string{path}, "", nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, "", err
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return e.Name()[0] == '.' })
	isTableOfProteins := func(file string) bool { return tableFile.MatchString(file) && hasSequences(file) }
	seqs := filepath.Join(path, "seqs")
	isOtherTable := func(file string) bool { return tableFile.MatchString(file) && !isFolder(seqs) }
	for _, isWanted := range []func(string) bool{fastaFile.MatchString, isTableOfProteins, isOtherTable} {
		var others []string
		for _, entry := range entries {
			if file := filepath.Join(path, entry.Name()); !entry.IsDir() && isWanted(file) {
				files = append(files, file)
			} else {
				others = append(others, entry.Name())
			}
		}
		if len(files) == 0 {
			continue
		}
		if len(others) > 0 {
			example := others[max(0, slices.IndexFunc(others, tableFile.MatchString))]
			note = fmt.Sprintf("left out %d of the %d entries of %q, like %q; name them to read them too", len(others), len(entries), path, example)
		}
		return files, note, nil
	}
	if isFolder(seqs) {
		return listFiles(seqs)
	}
	return nil, "", fmt.Errorf("the folder %s has no FASTA file (.fasta, .fa, .faa) or table (.csv, .tsv, .xlsx) directly in it: name the files", path)
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// hasSequences reports whether a table's first record has a sequence, or a cell that should be one.
// A file that cannot be opened counts too, so that reading it reports the error.
func hasSequences(path string) (has bool) {
	file, err := os.Open(path)
	if err != nil {
		return true
	}
	defer file.Close()
	_, _ = lengthfile.EachProtein(file, func(r lengthfile.Record, problem string) error { // an error means no sequences
		has = r.Sequence != "" || problem != ""
		return errors.New("one record is enough")
	})
	return has
}
