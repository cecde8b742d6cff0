package lint

import (
	"go/ast"
	"regexp"
	"strings"
	"testing"
)

// TestCarriedIsReadOnce: the flag chooses the source of an answer, and no later step asks again.
func TestCarriedIsReadOnce(t *testing.T) {
	want := map[string]int{
		"coordinator/quota/adviser.go":      1, // Adviser.Carried chooses the source
		"internal/advice/evidence/notes.go": 1, // the answer's JSON field is set
		"internal/advice/answer/amounts.go": 1, // and read by IsBuiltIn
	}
	load(t).each(func(p *pkg, s *source) {
		uses := 0
		ast.Inspect(s.syntax, func(n ast.Node) bool {
			if field, ok := n.(*ast.SelectorExpr); ok && field.Sel.Name == "Carried" {
				uses++
			}
			return true
		})
		if !s.test && uses != want[s.path] {
			t.Errorf("%s uses the field Carried %d times, want %d; call IsBuiltIn, or add a method to evidence.Source", s.path, uses, want[s.path])
		}
	})
}

func TestNoTypeEmbedsAdviser(t *testing.T) {
	embedded := regexp.MustCompile(`(?m)(^\t+|struct ?\{ ?)\*?(quota\.)?Adviser( ?\}|$| +//)`)
	if !embedded.MatchString("type finder struct{ quota.Adviser }") || !embedded.MatchString("type finder struct {\n\tAdviser\n}") {
		t.Fatal("the pattern finds no embedded Adviser")
	}
	load(t).each(func(p *pkg, s *source) {
		if !s.test && embedded.Match(s.text) {
			t.Errorf("%s embeds Adviser; pass an evidence.Source and evidence.Options instead", s.path)
		}
	})
}

func TestAnswersInventNoRecord(t *testing.T) {
	literal := regexp.MustCompile(`registry\.(Record|Run|Program)\{`)
	load(t).each(func(p *pkg, s *source) {
		if !s.test && (strings.HasPrefix(p.dir, "internal/advice/") || p.dir == "coordinator/quota") && literal.Match(s.text) {
			t.Errorf("%s makes up an entry of the registry", s.path)
		}
	})
}

func TestQuotaStaysThin(t *testing.T) {
	const quota, mostLines = "coordinator/quota", 3000
	lines, importsOf := 0, map[string]map[string]string{}
	for _, p := range load(t).packages {
		importsOf[module+"/"+p.dir] = imports(p.product())
		for _, s := range p.product() {
			if p.dir == quota {
				lines += s.lines()
			}
		}
	}
	if lines == 0 || lines > mostLines {
		t.Errorf("%s has %d lines, and may have %d", quota, lines, mostLines)
	}
	seen := map[string]bool{}
	var follow func(path string)
	follow = func(path string) {
		for target, file := range importsOf[path] {
			if target == module+"/"+quota {
				t.Errorf("%s makes internal/job depend on %s; import internal/advice/answer", file, quota)
			} else if !seen[target] {
				seen[target] = true
				follow(target)
			}
		}
	}
	for path := range importsOf {
		if strings.HasPrefix(path, module+"/internal/job/") {
			follow(path)
		}
	}
}

// TestOnlyModelBuildsAndReplaysModels: every answer and formula goes through package model, which has the one test of trust.
func TestOnlyModelBuildsAndReplaysModels(t *testing.T) {
	const home = "internal/advice/model"
	use := regexp.MustCompile(`allocator\.(Build|Fit)Family\w*\(|\.AtWorst\(|[fF]amily(\(\))?\.(At|Series)\(|func (\(.*\) )?Trusts\(`)
	atHome := false
	load(t).each(func(p *pkg, s *source) {
		switch found := use.Find(s.text); {
		case found == nil || s.test || p.helper() || p.dir == "allocator":
		case p.dir == home:
			atHome = true
		default:
			t.Errorf("%s has %s; call package %s instead", s.path, found, home)
		}
	})
	if !atHome {
		t.Errorf("the pattern no longer matches %s", home)
	}
}
