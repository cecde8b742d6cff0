package lint

import (
	"regexp"
	"strings"
	"testing"
)

// TestOnlyRecordingJudgesRecordings keeps the decision of what a recording proves in one package.
func TestOnlyRecordingJudgesRecordings(t *testing.T) {
	call, atHome := regexp.MustCompile(`allocator\.(Compile|Served)\(|\.SelfCheck\w*\(`), false
	load(t).each(func(p *pkg, s *source) {
		switch {
		case s.test || p.helper() || p.dir == "agent/sim" || strings.HasPrefix(p.dir, "allocator") || !call.Match(s.text):
		case p.dir == "internal/job/recording":
			atHome = true
		default:
			t.Errorf("%s calls %s); use internal/job/recording", s.path, call.Find(s.text))
		}
	})
	if !atHome {
		t.Error("internal/job/recording no longer matches the pattern")
	}
}
