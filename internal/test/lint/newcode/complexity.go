package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"

	"github.com/uudashr/gocognit"
)

const maxComplexity = 20

// functionName identifies a function or method. Its place is its package's folder, so that it may move to another
// file. If its file is gone, that file's name is a place too, so that the file may move to another folder.
type functionName struct {
	place string
	name  string
}

// complexFunctions returns the functions that were over the limit before, in the files that have changed since.
func complexFunctions(before, now sources) map[functionName]bool {
	functions := map[functionName]bool{}
	for file, text := range before {
		if path.Ext(file) != ".go" || text == now[file] {
			continue
		}
		positions := token.NewFileSet()
		syntax, err := parser.ParseFile(positions, file, text, 0)
		if err != nil {
			continue // without an earlier version, its functions count as new
		}
		for _, function := range gocognit.ComplexityStats(syntax, positions, nil) {
			if function.Complexity <= maxComplexity {
				continue
			}
			functions[functionName{path.Dir(file), function.FuncName}] = true
			if _, exists := now[file]; !exists {
				functions[functionName{path.Base(file), function.FuncName}] = true
			}
		}
	}
	return functions
}

// checkComplexity reports the functions that are over the limit because they are new or have grown past it.
func (f *changedFile) checkComplexity(syntax *ast.File, alreadyComplex map[functionName]bool) {
	for _, function := range gocognit.ComplexityStats(syntax, f.positions, nil) {
		line := function.Pos.Line
		wasInPackage := alreadyComplex[functionName{path.Dir(f.name), function.FuncName}]
		cameWithFile := alreadyComplex[functionName{path.Base(f.name), function.FuncName}]
		exempt := wasInPackage || cameWithFile || f.hasException(line, "gocognit")
		if function.Complexity > maxComplexity && !exempt {
			f.report(line, fmt.Sprintf("%s has a cognitive complexity of %d; split it to reach at most %d",
				function.FuncName, function.Complexity, maxComplexity))
		}
	}
}
