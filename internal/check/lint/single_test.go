package lint

import (
	"regexp"
	"strings"
	"testing"
)

// TestOneOfEach: a job that has one home is not written again elsewhere. Each home
// must match its own pattern, so that a pattern cannot go stale unnoticed.
func TestOneOfEach(t *testing.T) {
	for _, job := range []struct{ home, use, pattern string }{
		{"coordinator/replay/replay.go", "replay.Boundary", `(?s)proto\.Boundary\{[^}]*LowestPass: +proto\.Bytes\(`},
		{"internal/backoff/backoff.go", "backoff.Backoff", `(?i)= (min\(|max\()*2 ?\* ?(\w+\.)?(pause|wait|delay)\b|\b(pause|wait|delay) \*= 2`},
		{"internal/cache/cache.go", "cache.Cache", `delete\([\w.]+, [\w.]*order\[0\]\)`},
	} {
		pattern, atHome := regexp.MustCompile(job.pattern), false
		load(t).each(func(p *pkg, s *source) {
			switch {
			case s.test || p.helper() || !pattern.Match(s.text):
			case s.path == job.home:
				atHome = true
			default:
				t.Errorf("%s does the job of %s again; use %s", s.path, job.home, job.use)
			}
		})
		if !atHome {
			t.Errorf("%s no longer matches %s; adjust the pattern", job.home, job.pattern)
		}
	}
}

// TestContributingNamesItsSymbols: a file can outlive the code that it was named for.
func TestContributingNamesItsSymbols(t *testing.T) {
	tree := load(t)
	texts := map[string]string{}
	tree.each(func(_ *pkg, s *source) { texts[s.path] = string(s.text) })
	named := regexp.MustCompile("`(\\w+)` in `([\\w/]+\\.go)`").FindAllStringSubmatch(tree.texts["CONTRIBUTING.md"], -1)
	if len(named) == 0 {
		t.Fatal("CONTRIBUTING.md names no function with its file")
	}
	for _, m := range named {
		if text := texts[m[2]]; !strings.Contains(text, "func "+m[1]+"(") && !strings.Contains(text, ") "+m[1]+"(") {
			t.Errorf("CONTRIBUTING.md looks for the function %s in %s, which has none", m[1], m[2])
		}
	}
}

// TestOnlyModelUsesMemoryModels: a second way to build or replay a memory model gives other answers.
func TestOnlyModelUsesMemoryModels(t *testing.T) {
	pattern, atHome := regexp.MustCompile(`allocator\.(Build|Fit)Family\w*\(|[fF]amily(\(\))?\.(At|AtWorst|FindWorst|Likeliest|Scenarios|Series|Trace)\(|\.AtWorst\(`), false
	load(t).each(func(p *pkg, s *source) {
		switch {
		case s.test || p.helper() || p.dir == "allocator" || !pattern.Match(s.text):
		case p.dir == "internal/advice/model":
			atHome = true
		case p.dir != "agent/sim": // the simulated GPU stands in for a real job
			t.Errorf("%s builds or replays a memory model; use internal/advice/model", s.path)
		}
	})
	if !atHome {
		t.Errorf("internal/advice/model no longer matches %s; adjust the pattern", pattern)
	}
}
