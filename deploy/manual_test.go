package deploy_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

func TestPackagedManualHasNoDeadLinksOrPaths(t *testing.T) {
	share := t.TempDir()
	for _, installed := range []string{"/nowhere", share} { // twice, as for the tarball and the packages
		c := exec.CommandContext(t.Context(), "deploy/package/manual", share, installed)
		c.Dir = ".."
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	link := regexp.MustCompile(`\]\(([^)#:\s]+)[)#]`)
	command := regexp.MustCompile("\\S*(?:fleetctl|sbatch) [^`\n]*")
	shipped := regexp.MustCompile(`[\w./-]*\b(?:bin/fleetctl|(?:deploy|examples|testdata|traces|measured)/[\w./-]+)`)
	links, paths := 0, 0
	err := filepath.WalkDir(share, func(page string, _ fs.DirEntry, err error) error {
		if filepath.Ext(page) == ".go" {
			t.Errorf("%s would make dist/ a Go package", page)
		}
		if ext := filepath.Ext(page); err != nil || ext != ".md" && ext != ".yaml" {
			return err
		}
		text, err := os.ReadFile(page)
		for _, m := range link.FindAllStringSubmatch(string(text), -1) {
			links++
			if _, err := os.Stat(filepath.Join(filepath.Dir(page), m[1])); err != nil {
				t.Errorf("%s has a dead link: %v", page, err)
			}
		}
		if name := filepath.Base(page); name == "CONTRIBUTING.md" || name == "CHANGELOG.md" { // their commands run in a clone
			return err
		}
		for _, line := range command.FindAllString(string(text), -1) {
			for _, path := range shipped.FindAllString(line, -1) {
				paths++
				if _, err := os.Stat(path); err != nil || !filepath.IsAbs(path) {
					t.Errorf("%s: %q names %s, which is not installed", page, line, path)
				}
			}
		}
		return err
	})
	if err != nil || links < 30 || paths < 5 {
		t.Errorf("checked %d links and %d paths: %v", links, paths, err)
	}
}
