package plan

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/oomfleet/oomfleet/internal/advice/foldplan"
	"github.com/oomfleet/oomfleet/internal/cli/exitcode"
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
		if note != "" {
			notes = append(notes, note)
		}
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
	if err := input.CheckProteins(); err != nil {
		return nil, nil, exitcode.WrongInput(err)
	}
	return input, notes, nil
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

// listFiles returns a folder's FASTA files, or its tables if it has none. Any other path is returned as it is.
func listFiles(path string) (files []string, note string, err error) {
	if info, err := os.Stat(path); path == "-" || err != nil || !info.IsDir() {
		return []string{path}, "", nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, "", err
	}
	for _, kind := range []*regexp.Regexp{fastaFile, tableFile} {
		var others []string
		for _, entry := range entries {
			switch name := entry.Name(); {
			case name[0] == '.':
			case kind.MatchString(name) && !entry.IsDir():
				files = append(files, filepath.Join(path, name))
			default:
				others = append(others, name)
			}
		}
		if len(others) > 0 {
			note = fmt.Sprintf("left out %d of the %d entries of %q, like %q; name them to read them too",
				len(others), len(others)+len(files), path, others[0])
		} else {
			note = ""
		}
		if len(files) > 0 {
			return files, note, nil
		}
	}
	return nil, "", fmt.Errorf("the folder %s has no FASTA file (.fasta, .fa, .faa) or table (.csv, .tsv, .xlsx) directly in it: name the files", path)
}
