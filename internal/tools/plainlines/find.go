package main

import (
	"bytes"
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"unicode/utf8"
)

// kind is a way in which a line is hard to read.
type kind string

const (
	manyTerms   kind = "terms"
	mixed       kind = "mixed"
	busyHead    kind = "head"
	assignments kind = "assignments"
	long        kind = "long"
)

const (
	maxTerms   = 3
	maxColumns = 140 // a tab counts as one
)

var advice = map[kind]string{
	manyTerms:   "a condition has four or more terms: give its parts names",
	mixed:       "&& is mixed with || without brackets: give the parts names",
	busyHead:    "the head of an if or a switch calls or assigns: put that on a line of its own",
	assignments: "one statement assigns several values: write one for each",
	long:        "the line is longer than 140 columns",
}

type finding struct {
	line int
	kind kind
}

// find lists the lines of a Go file that are hard to read, in their order.
func find(name string, source []byte) ([]finding, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	if ast.IsGenerated(file) {
		return nil, nil
	}
	found := longLines(source)
	ast.PreorderStack(file, nil, func(n ast.Node, parents []ast.Node) bool {
		for _, k := range kindsOf(n, parents) {
			found = append(found, finding{files.Position(n.Pos()).Line, k})
		}
		return true
	})
	slices.SortFunc(found, func(a, b finding) int { return cmp.Or(a.line-b.line, cmp.Compare(a.kind, b.kind)) })
	return slices.Compact(found), nil
}

func longLines(source []byte) []finding {
	var found []finding
	for n, line := range bytes.Split(source, []byte("\n")) {
		if utf8.RuneCount(line) > maxColumns {
			found = append(found, finding{n + 1, long})
		}
	}
	return found
}

func kindsOf(n ast.Node, parents []ast.Node) []kind {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return conditionKinds(n, parents)
	case *ast.IfStmt:
		return headKinds(n.Init)
	case *ast.SwitchStmt:
		return headKinds(n.Init)
	case *ast.AssignStmt:
		if len(n.Rhs) > 1 && !inLoopHead(n, parents) && !swaps(n) {
			return []kind{assignments}
		}
	}
	return nil
}

func conditionKinds(e *ast.BinaryExpr, parents []ast.Node) []kind {
	var kinds []kind
	if e.Op == token.LOR && (isAnd(e.X) || isAnd(e.Y)) {
		kinds = append(kinds, mixed)
	}
	if terms(e) > maxTerms && !inCondition(parents) {
		kinds = append(kinds, manyTerms)
	}
	return kinds
}

func isAnd(e ast.Expr) bool {
	b, ok := e.(*ast.BinaryExpr)
	return ok && b.Op == token.LAND
}

func logical(op token.Token) bool { return op == token.LAND || op == token.LOR }

// terms counts what && and || join, also in brackets.
func terms(e ast.Expr) int {
	switch e := ast.Unparen(e).(type) {
	case *ast.UnaryExpr:
		return terms(e.X)
	case *ast.BinaryExpr:
		if logical(e.Op) {
			return terms(e.X) + terms(e.Y)
		}
	}
	return 1
}

// inCondition reports whether an expression with these parents is only a part of a condition.
func inCondition(parents []ast.Node) bool {
	for _, p := range slices.Backward(parents) {
		switch p := p.(type) {
		case *ast.ParenExpr, *ast.UnaryExpr:
		case *ast.BinaryExpr:
			return logical(p.Op)
		default:
			return false
		}
	}
	return false
}

// headKinds accepts a declaration, and the usual "err = f()".
func headKinds(init ast.Stmt) []kind {
	if init == nil {
		return nil
	}
	a, assigns := init.(*ast.AssignStmt)
	if assigns && (a.Tok == token.DEFINE || isErr(a.Lhs[len(a.Lhs)-1])) {
		return nil
	}
	return []kind{busyHead}
}

func isErr(e ast.Expr) bool {
	name, ok := e.(*ast.Ident)
	return ok && name.Name == "err"
}

// inLoopHead reports whether an assignment stands in the head of a for, which has room for only one.
func inLoopHead(a *ast.AssignStmt, parents []ast.Node) bool {
	loop, ok := parents[len(parents)-1].(*ast.ForStmt)
	return ok && (loop.Init == a || loop.Post == a)
}

// swaps reports whether an assignment is "a, b = b, a".
func swaps(a *ast.AssignStmt) bool {
	if len(a.Rhs) != 2 {
		return false
	}
	same := func(x, y ast.Expr) bool { return types.ExprString(x) == types.ExprString(y) }
	return same(a.Lhs[0], a.Rhs[1]) && same(a.Lhs[1], a.Rhs[0])
}
