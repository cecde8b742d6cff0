package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// maxTerms is the number of terms that && and || may join in one condition.
const maxTerms = 3

// checkHabits reports four ways of making one line do several things.
func (f *changedFile) checkHabits(syntax *ast.File) {
	partOfReported := map[ast.Expr]bool{}
	for node := range ast.Preorder(syntax) {
		switch node := node.(type) {
		case *ast.AssignStmt:
			if len(node.Rhs) > 1 && !isSwap(node) {
				f.reportIfNew("several values in one assignment; give each its own line", node.Pos())
			}
		case *ast.IfStmt:
			if hidesAssignment(node) {
				f.reportIfNew("an assignment is hidden in an if; move it to the line before", node.Pos())
			}
		case *ast.BinaryExpr:
			f.checkBrackets(node)
			f.checkTerms(node, partOfReported)
		}
	}
}

// reportIfNew reports the first of the positions that is on a new line, if any is.
func (f *changedFile) reportIfNew(message string, positions ...token.Pos) {
	for _, position := range positions {
		if line := f.lineOf(position); f.isNew[line] {
			f.report(line, message)
			return
		}
	}
}

// isSwap recognises a, b = b, a, which is plainer than three assignments.
func isSwap(assignment *ast.AssignStmt) bool {
	if len(assignment.Lhs) != 2 {
		return false
	}
	same := func(a, b ast.Expr) bool { return types.ExprString(a) == types.ExprString(b) }
	return same(assignment.Lhs[0], assignment.Rhs[1]) && same(assignment.Lhs[1], assignment.Rhs[0])
}

// hidesAssignment reports whether an if changes a variable that outlives it. Checking err or ok there is usual Go.
func hidesAssignment(statement *ast.IfStmt) bool {
	assignment, ok := statement.Init.(*ast.AssignStmt)
	if !ok || assignment.Tok == token.DEFINE {
		return false
	}
	return !slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool {
		name := types.ExprString(target)
		return name == "err" || name == "ok"
	})
}

func (f *changedFile) checkBrackets(condition *ast.BinaryExpr) {
	if condition.Op != token.LOR {
		return
	}
	for _, side := range []ast.Expr{condition.X, condition.Y} {
		if and, ok := side.(*ast.BinaryExpr); ok && and.Op == token.LAND {
			f.reportIfNew("&& within || without brackets; add them, or name that part", and.OpPos, condition.OpPos)
			return
		}
	}
}

// checkTerms reports a long condition once, by noting its parts in partOfReported.
func (f *changedFile) checkTerms(condition *ast.BinaryExpr, partOfReported map[ast.Expr]bool) {
	operators := logicalOperators(condition)
	if len(operators) < maxTerms || partOfReported[condition] {
		return
	}
	positions := []token.Pos{condition.Pos()}
	for _, operator := range operators {
		partOfReported[operator] = true
		positions = append(positions, operator.Y.Pos())
	}
	f.reportIfNew("a condition of four or more terms; give its parts names", positions...)
}

// logicalOperators returns each && and || that joins the terms of a condition, also inside brackets.
func logicalOperators(condition ast.Expr) []*ast.BinaryExpr {
	binary, ok := ast.Unparen(condition).(*ast.BinaryExpr)
	if !ok || (binary.Op != token.LAND && binary.Op != token.LOR) {
		return nil
	}
	return slices.Concat(logicalOperators(binary.X), []*ast.BinaryExpr{binary}, logicalOperators(binary.Y))
}
