package plan

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/oomfleet/oomfleet/coordinator/tools/foldplan"
)

// checkFolder refuses a folder with files in it. The results of an earlier plan would
// be taken for those of the new one, whatever their sequences were.
func checkFolder(folder string) error {
	entries, err := os.ReadDir(folder)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("-o must name a new or empty folder: %w", err)
	case len(entries) > 0:
		return fmt.Errorf("the folder %s is not empty: choose a new one with -o; to resume an earlier plan, start its run.sh again", folder)
	}
	return nil
}

// writeFolder writes the plan's files. It overwrites nothing, and removes them again after an error.
func writeFolder(folder string, plan *foldplan.Plan) error {
	files, err := plan.Files()
	if err != nil {
		return err
	}
	for i, f := range files {
		if err := createFile(filepath.Join(folder, f.Name), f); err != nil {
			for _, written := range files[:i] {
				_ = os.Remove(filepath.Join(folder, written.Name)) // the first error is the one to report
			}
			_ = os.Remove(filepath.Join(folder, "parts")) // likewise
			return fmt.Errorf("write the plan: %w", err)
		}
	}
	return nil
}

func createFile(path string, f foldplan.File) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.Mode)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Write(out), out.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
