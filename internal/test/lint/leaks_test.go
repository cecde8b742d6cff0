package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

func TestPackagesWithGoroutinesLookForLeaks(t *testing.T) {
	tree := load(t)
	checked := make(map[string]bool)
	for file, text := range tree.texts {
		if strings.HasSuffix(file, "_test.go") && strings.Contains(text, `"go.uber.org/goleak"`) {
			checked[path.Dir(file)] = true
		}
	}
	goStatement := regexp.MustCompile(`(?m)^\t+go [\w.]+\(`)
	endsWithProcess := regexp.MustCompile(`^cmd/(fleetctl|oomfleet-s3|internal/(cli|node|tools/cli))/|test/`)
	for file, text := range tree.product() {
		if goStatement.MatchString(text) && !endsWithProcess.MatchString(file) && !checked[path.Dir(file)] {
			t.Errorf("%s starts a goroutine, and no test of its package looks for leaks with goleak", file)
		}
	}
}
