package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/oomfleet/oomfleet/deploy"
)

// TestPackageVersion: a package has the version of its programs, in a form that
// sorts. Where they have only a hash, it counts the commits.
func TestPackageVersion(t *testing.T) {
	script, err := filepath.Abs("package/version")
	if err != nil {
		t.Fatal(err)
	}
	clone := t.TempDir()
	run := func(args ...string) []byte {
		t.Helper()
		c := exec.CommandContext(t.Context(), args[0], args[1:]...)
		c.Dir, c.Env = clone, []string{"PATH=" + os.Getenv("PATH")}
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
		return out
	}
	run("git", "init")
	run("git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "--allow-empty", "-m", "first")
	for version, want := range map[string]string{
		"v1.2.0":              `1\.2\.0`,
		"1.2":                 `1\.2`,
		"v1.2.0-rc1":          `1\.2\.0~rc1`,
		"v1.2.0-5-gabc-dirty": `1\.2\.0\+5\.gabc`,
		"1234abc":             `0\.0\.0\+1\.g[0-9a-f]+`,
	} {
		if got := run(script, version); !regexp.MustCompile(`^` + want + `\n$`).Match(got) {
			t.Errorf("%s becomes %s", version, got)
		}
	}
}

func TestVersionIsTheSameEverywhere(t *testing.T) {
	patterns := map[string]string{
		"../CHANGELOG.md":       `(?m)^## (\d\S*)`, // the heading Unreleased may come first
		"python/pyproject.toml": `(?m)^version = "(.*)"`,
	}
	for file, pattern := range patterns {
		text, err := os.ReadFile(file)
		if m := regexp.MustCompile(pattern).FindSubmatch(text); m == nil || string(m[1]) != deploy.Version {
			t.Errorf("%s has %q, want version %s (%v)", file, m, deploy.Version, err)
		}
	}
}

func TestKubernetesImagesAreOfThisVersion(t *testing.T) {
	text, err := os.ReadFile("kubernetes/kustomization.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, image := range []string{"oomfleet-coordinator", "oomfleet-agent"} {
		pinned := `\{name: ` + image + `, .*newTag: ` + regexp.QuoteMeta(deploy.Version) + `\}`
		if !regexp.MustCompile(pinned).Match(text) {
			t.Errorf("kubernetes/kustomization.yaml must give %s the tag %s", image, deploy.Version)
		}
	}
}
