//go:build ignore

package main

import (
	"fmt"
	"go/ast"
	gobuild "go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// mutateFiles returns the source of each file with all its mutants, and the mutants' names.
func mutateFiles(dir string, files []string) (sources map[string]string, names []string, err error) {
	pkg, err := gobuild.ImportDir(dir, 0)
	if err != nil {
		return nil, nil, err
	}
	r := &rewriter{fset: token.NewFileSet(), info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}}
	var parsed []*ast.File
	for _, name := range pkg.GoFiles {
		file, err := parser.ParseFile(r.fset, filepath.Join(dir, name), nil, 0)
		if err != nil {
			return nil, nil, err
		}
		parsed = append(parsed, file)
	}
	checker := types.Config{Importer: importer.ForCompiler(r.fset, "gc", openExportData)}
	if _, err := checker.Check(dir, r.fset, parsed, r.info); err != nil {
		return nil, nil, err
	}
	sources = map[string]string{}
	for _, name := range files {
		i := slices.Index(pkg.GoFiles, name)
		if i < 0 {
			return nil, nil, fmt.Errorf("%s has no file %s; update the list of protocol files", dir, name)
		}
		if r.source, err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			return nil, nil, err
		}
		r.file = name
		sources[name] = r.render(parsed[i], nil)
	}
	return sources, r.names, nil
}

// openExportData finds a compiled package. The default importer cannot in a build with -trimpath.
func openExportData(path string) (io.ReadCloser, error) {
	file, err := exec.Command("go", "list", "-export", "-f", "{{.Export}}", path).Output()
	if err != nil {
		return nil, err
	}
	return os.Open(strings.TrimSpace(string(file)))
}

// rewriter replaces code with a choice between the original and its mutants. The choice calls the
// functions in selector.
type rewriter struct {
	fset  *token.FileSet
	info  *types.Info
	names []string

	file, function string
	source         []byte
}

func (r *rewriter) between(from, to token.Pos) string {
	return string(r.source[r.fset.Position(from).Offset:r.fset.Position(to).Offset])
}

func (r *rewriter) original(n ast.Node) string { return r.between(n.Pos(), n.End()) }

// add records a mutant of n and returns its ID. Names have no line numbers, so that explanations
// outlast unrelated edits.
func (r *rewriter) add(n ast.Node, change string) int {
	const most = 90
	code := []rune(strings.Join(strings.Fields(r.original(n)), " "))
	base := fmt.Sprintf("%s %s: %s => %s", r.file, r.function, string(code[:min(len(code), most)]), change)
	name := base
	for i := 2; slices.Contains(r.names, name); i++ {
		name = fmt.Sprintf("%s (%d)", base, i)
	}
	r.names = append(r.names, name)
	return len(r.names) - 1
}

// render returns the code of n with all mutants in it. parents lists its ancestors, innermost last.
func (r *rewriter) render(n ast.Node, parents []ast.Node) string {
	switch n := n.(type) {
	case *ast.GenDecl, *ast.FuncType:
		return r.original(n)
	case *ast.FuncDecl:
		r.function = n.Name.Name
		return r.between(n.Pos(), n.Body.Pos()) + r.render(n.Body, nil)
	}
	var code strings.Builder
	at := n.Pos()
	ast.Inspect(n, func(child ast.Node) bool {
		if child != n && child != nil {
			code.WriteString(r.between(at, child.Pos()))
			code.WriteString(r.render(child, append(parents, n)))
			at = child.End()
		}
		return child == n
	})
	code.WriteString(r.between(at, n.End()))
	if len(parents) == 0 {
		return code.String()
	}
	switch n := n.(type) {
	case ast.Expr:
		return r.mutateCondition(n, parents, r.mutateOperator(n, code.String()))
	case ast.Stmt:
		return r.mutateStatement(n, parents[len(parents)-1], code.String())
	}
	return code.String()
}

// replacements lists what an operator, a comparison of times or a built-in function can become.
var replacements = map[string][]string{
	"==": {"!="}, "!=": {"=="},
	"<": {"<=", ">="}, "<=": {"<", ">"}, ">": {">=", "<="}, ">=": {">", "<"},
	"+": {"-"}, "-": {"+"},
	"After": {"Before"}, "Before": {"After"},
	"min": {"max"}, "max": {"min"},
	"true": {"false"}, "false": {"true"},
}

func (r *rewriter) has(e ast.Expr, kind types.BasicInfo) bool {
	t := r.info.TypeOf(e)
	if t == nil {
		return false
	}
	basic, ok := t.Underlying().(*types.Basic)
	return ok && basic.Info()&kind != 0
}

func (r *rewriter) mutateOperator(e ast.Expr, code string) string {
	choose := func(change, mutated string) {
		if r.has(e, types.IsBoolean) {
			code = fmt.Sprintf("(mutant(%[1]d) && (%[2]s) || !mutant(%[1]d) && (%[3]s))", r.add(e, change), mutated, code)
		} else if r.has(e, types.IsNumeric) && r.info.Types[e].Value == nil {
			code = fmt.Sprintf("mutantValue(%d, %s, %s)", r.add(e, change), mutated, code)
		}
	}
	switch e := e.(type) {
	case *ast.Ident:
		if r.info.Types[e].Value != nil {
			for _, to := range replacements[e.Name] {
				choose(to, to)
			}
		}
	case *ast.BinaryExpr:
		for _, to := range replacements[e.Op.String()] {
			choose(to, r.original(e.X)+" "+to+" "+r.original(e.Y))
		}
	case *ast.CallExpr:
		arguments := r.between(e.Lparen, e.End())
		switch f := e.Fun.(type) {
		case *ast.Ident:
			for _, to := range replacements[f.Name] {
				choose(to, to+arguments)
			}
		case *ast.SelectorExpr:
			for _, to := range replacements[f.Sel.Name] {
				choose("not "+to, "!"+r.original(f.X)+"."+to+arguments) // differs only if the times are equal
			}
		}
	}
	return code
}

// mutateCondition makes a branch unconditional or unreachable, or drops an operand of && or ||.
func (r *rewriter) mutateCondition(e ast.Expr, parents []ast.Node, code string) string {
	var toTrue, toFalse bool
	switch parent := parents[len(parents)-1].(type) {
	case *ast.BinaryExpr:
		toTrue, toFalse = parent.Op == token.LAND, parent.Op == token.LOR
	case *ast.IfStmt:
		toTrue, toFalse = true, true
	case *ast.CaseClause:
		statement, ok := parents[len(parents)-3].(*ast.SwitchStmt)
		isCondition := ok && statement.Tag == nil
		toTrue, toFalse = isCondition, isCondition
	}
	// Dropping each operand is already a smaller change than dropping all of them.
	if b, ok := e.(*ast.BinaryExpr); ok {
		toTrue, toFalse = toTrue && b.Op != token.LAND, toFalse && b.Op != token.LOR
	}
	if toTrue {
		code = fmt.Sprintf("(mutant(%d) || (%s))", r.add(e, "true"), code)
	}
	if toFalse {
		code = fmt.Sprintf("(!mutant(%d) && (%s))", r.add(e, "false"), code)
	}
	return code
}

// mutateStatement deletes a call or an assignment, or one part of a multiple assignment.
func (r *rewriter) mutateStatement(s ast.Stmt, parent ast.Node, code string) string {
	switch parent := parent.(type) {
	case *ast.BlockStmt, *ast.CaseClause:
	case *ast.CommClause:
		if parent.Comm == s {
			return code
		}
	default:
		return code // the header of an if, for or switch has no room for a choice
	}
	switch s := s.(type) {
	case *ast.ExprStmt:
		if r.logs(s.X) {
			return code
		}
	case *ast.IncDecStmt, *ast.DeferStmt:
	case *ast.AssignStmt:
		if s.Tok == token.DEFINE {
			return code
		}
		if len(s.Rhs) > 1 {
			return r.mutateParts(s, code)
		}
	default:
		return code
	}
	return fmt.Sprintf("if !mutant(%d) { %s }", r.add(s, "deleted"), code)
}

func (r *rewriter) mutateParts(s *ast.AssignStmt, code string) string {
	var cases strings.Builder
	for i, value := range s.Rhs {
		target := r.original(s.Lhs[i])
		mutated := r.between(s.Pos(), value.Pos()) + target + r.between(value.End(), s.End())
		fmt.Fprintf(&cases, "case mutant(%d): %s; ", r.add(s, target+" unchanged"), mutated)
	}
	return fmt.Sprintf("switch { %s default: %s }", &cases, code)
}

// logs reports whether e only writes to the log, which is no part of the protocol.
func (r *rewriter) logs(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	return ok && fmt.Sprint(r.info.TypeOf(method.X)) == "*log/slog.Logger"
}
