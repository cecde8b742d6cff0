package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	maxColumns = 120
	tabColumns = 4
)

type finding struct {
	file    string
	line    int
	message string
}

// changedFile is a file that differs from the base commit, with what was found in it so far.
type changedFile struct {
	name      string
	lines     []string
	isNew     lineSet
	positions *token.FileSet
	findings  []finding
}

// check applies all rules to the code in now that is not in before.
func check(before, now sources) []finding {
	var findings []finding
	alreadyComplex := complexFunctions(before, now)
	for name, added := range newLines(before, now) {
		file := changedFile{
			name:      name,
			lines:     strings.Split(now[name], "\n"),
			isNew:     added,
			positions: token.NewFileSet(),
		}
		if path.Ext(name) == ".go" {
			file.checkGo(now[name], alreadyComplex)
		} else {
			file.checkLengths(nil)
		}
		findings = append(findings, file.findings...)
	}
	slices.SortStableFunc(findings, func(a, b finding) int {
		return cmp.Or(cmp.Compare(a.file, b.file), cmp.Compare(a.line, b.line))
	})
	return findings
}

func (f *changedFile) checkGo(text string, alreadyComplex map[functionName]bool) {
	syntax, err := parser.ParseFile(f.positions, f.name, text, 0)
	if err != nil {
		f.report(1, "cannot be checked: "+err.Error())
		return
	}
	f.checkLengths(f.unbreakableLines(syntax))
	f.checkComplexity(syntax, alreadyComplex)
	f.checkHabits(syntax)
}

func (f *changedFile) checkLengths(unbreakable lineSet) {
	for line := range f.isNew {
		text := strings.ReplaceAll(f.lines[line-1], "\t", strings.Repeat(" ", tabColumns))
		columns := utf8.RuneCountInString(text)
		exempt := unbreakable[line] || f.hasException(line, "lll")
		if columns > maxColumns && !exempt {
			f.report(line, fmt.Sprintf("the line has %d columns; at most %d are allowed", columns, maxColumns))
		}
	}
}

// unbreakableLines returns the lines that Go gives no way to wrap: those with a struct tag that has a description,
// and, in tests, those inside a raw string, which quote a file or an output.
func (f *changedFile) unbreakableLines(syntax *ast.File) lineSet {
	lines := lineSet{}
	isTest := strings.HasSuffix(f.name, "_test.go")
	for node := range ast.Preorder(syntax) {
		switch node := node.(type) {
		case *ast.Field:
			if node.Tag != nil && strings.Contains(node.Tag.Value, `doc:"`) {
				lines[f.lineOf(node.Tag.Pos())] = true
			}
		case *ast.BasicLit:
			for line := f.lineOf(node.Pos()) + 1; isTest && line < f.lineOf(node.End()); line++ {
				lines[line] = true
			}
		}
	}
	return lines
}

// hasException reports whether a line ends in an exception, which is written as for golangci-lint.
func (f *changedFile) hasException(line int, linter string) bool {
	return strings.Contains(f.lines[line-1], "//nolint:"+linter+" // ")
}

func (f *changedFile) lineOf(position token.Pos) int {
	return f.positions.Position(position).Line
}

func (f *changedFile) report(line int, message string) {
	f.findings = append(f.findings, finding{f.name, line, message})
}
