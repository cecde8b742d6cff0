package main

import (
	"strings"
	"testing"
)

// function returns a Go file whose fourth line begins the given body.
func function(body string) string {
	return "package p\n\nfunc f() {\n" + body + "\n}\n"
}

// branches returns statements whose cognitive complexity is n.
func branches(n int) string {
	return strings.Repeat("if a {\n}\n", n)
}

// comment returns an indented comment that ends in the given column.
func comment(columns int) string {
	return "\t// " + strings.Repeat("é", columns-7)
}

var violations = []struct {
	body    string
	line    int
	message string
}{
	{comment(121), 4, "121 columns"},
	{branches(21), 3, "cognitive complexity of 21"},
	{"a, b := 1, 2", 4, "several values"},
	{"a, b = b, c", 4, "several values"},
	{"_ = a && b && c && d && e", 4, "four or more terms"},
	{"_ = (a || b) && (c || d)", 4, "four or more terms"},
	{"_ = a || b && c", 4, "without brackets"},
	{"_ = a && b || c", 4, "without brackets"},
	{"if a = g(); a > 0 {\n}", 4, "hidden in an if"},
	{"if a += 2; a > 0 {\n}", 4, "hidden in an if"},
}

func wantOne(t *testing.T, findings []finding, line int, message string) {
	t.Helper()
	if len(findings) != 1 {
		t.Fatalf("found %v, want only %q", findings, message)
	}
	if findings[0].line != line || !strings.Contains(findings[0].message, message) {
		t.Errorf("found %v, want %q in line %d", findings[0], message, line)
	}
}

func wantNone(t *testing.T, findings []finding) {
	t.Helper()
	if len(findings) > 0 {
		t.Errorf("found %v, want nothing", findings)
	}
}

func TestEachRuleFiresOnNewCode(t *testing.T) {
	for _, v := range violations {
		t.Run(v.message, func(t *testing.T) {
			for _, name := range []string{"p.go", "p_test.go"} {
				now := sources{name: function(v.body)}
				wantOne(t, check(sources{}, now), v.line, v.message)
				wantOne(t, check(sources{name: function("g()")}, now), v.line, v.message)
			}
		})
	}
}

func TestOldCodeIsLeftAlone(t *testing.T) {
	for _, v := range violations {
		t.Run(v.message, func(t *testing.T) {
			before := sources{"p.go": function(v.body)}
			wantNone(t, check(before, sources{"p.go": function("if g() {\n}\n" + v.body)}))
			wantNone(t, check(before, sources{"moved.go": function(v.body)}))
		})
	}
}

func TestPlainCodePasses(t *testing.T) {
	long := strings.Repeat("x", 130)
	for _, body := range []string{
		comment(120),
		branches(20),
		"a, b := g()",
		"a[i], a[j] = a[j], a[i]",
		"_ = a || (b && c)",
		"if a := g(); a > 0 {\n}",
		"if a, err = g(); err != nil {\n}",
		"type t struct {\nA int `doc:\"" + long + "\"`\n}",
		"g(`" + long + "`) //nolint:lll // a real message",
		"g(`\n" + long + "\n`)",
	} {
		wantNone(t, check(sources{}, sources{"p_test.go": function(body)}))
	}
}

func TestACopyOfAnOldLineIsNew(t *testing.T) {
	old := function("a, b := 1, 2")
	findings := check(sources{"p.go": old}, sources{"p.go": old + "// changed\n", "copy.go": old})
	wantOne(t, findings, 4, "several values")
	if findings[0].file != "copy.go" {
		t.Errorf("blamed %s, want the copy", findings[0].file)
	}
}

func TestRealignedLinesAreOld(t *testing.T) {
	remark := "// " + strings.Repeat("x", 120)
	wantNone(t, check(sources{"p.go": function("g() " + remark)}, sources{"p.go": function("g()    " + remark)}))
}

func TestAFunctionMayNotGrowPastTheLimit(t *testing.T) {
	findings := check(sources{"p.go": function(branches(20))}, sources{"p.go": function(branches(21))})
	wantOne(t, findings, 3, "cognitive complexity of 21")
}

func TestAMovedFileStaysOldButACopyIsNew(t *testing.T) {
	text := function(branches(21))
	before := sources{"a/p.go": text}
	wantNone(t, check(before, sources{"b/p.go": text}))
	wantOne(t, check(before, sources{"a/p.go": text, "b/p.go": text}), 3, "cognitive complexity of 21")
}

func TestATermOnANewLineCounts(t *testing.T) {
	before := sources{"p.go": function("_ = a &&\nb &&\nc")}
	wantOne(t, check(before, sources{"p.go": function("_ = a &&\nb &&\nd &&\nc")}), 6, "four or more terms")
}

func TestNewPythonLinesAreLimited(t *testing.T) {
	old := "# " + strings.Repeat("x", 130) + "\n"
	now := old + strings.Repeat("y", 120) + "\n" + strings.Repeat("z", 121) + "\n"
	wantOne(t, check(sources{"p.py": old}, sources{"p.py": now}), 3, "121 columns")
}

func TestAFileThatDoesNotParseFails(t *testing.T) {
	wantOne(t, check(sources{}, sources{"p.go": "func {"}), 1, "cannot be checked")
}
