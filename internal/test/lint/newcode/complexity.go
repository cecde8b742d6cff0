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

// functionName identifies a function or method, whichever file of its package holds it.
type functionName struct {
	folder string
	name   string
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
			if function.Complexity > maxComplexity {
				functions[functionName{path.Dir(file), function.FuncName}] = true
			}
		}
	}
	return functions
}

// checkComplexity reports the functions that are over the limit because they are new or have grown past it.
func (f *changedFile) checkComplexity(syntax *ast.File, alreadyComplex map[functionName]bool) {
	for _, function := range gocognit.ComplexityStats(syntax, f.positions, nil) {
		line := function.Pos.Line
		exempt := alreadyComplex[functionName{path.Dir(f.name), function.FuncName}] || f.hasException(line, "gocognit")
		if function.Complexity > maxComplexity && !exempt {
			f.report(line, fmt.Sprintf("%s has a cognitive complexity of %d; split it to reach at most %d",
				function.FuncName, function.Complexity, maxComplexity))
		}
	}
}
