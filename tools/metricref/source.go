package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strconv"
	"strings"
)

// A metric is declared by a call whose string literals are its name, its help and its labels:
//
//	descDNSQueries = desc("dns_queries_total", "DNS messages received.", "transport")
//
// Here the package's function desc adds the prefix guardyn_edge_. A name that ends in _total is a
// counter. A histogram comes from NewHistogramVec, or has a variable that is passed to the function
// histogram. Any other metric is a gauge.
type metric struct {
	name, kind, help string
	labels           []string
}

const namespace = "guardyn_"

// source is an index of one package.
type source struct {
	calls      []*ast.CallExpr
	prefixes   map[string]string   // by the function that adds them to a name
	variables  map[ast.Expr]string // by initial value
	histograms map[string]bool     // by variable
}

func metricsIn(dir string) (metrics []metric, _ error) {
	s, err := parsePackage(dir)
	if err != nil {
		return nil, err
	}
	for _, call := range s.calls {
		texts := literalsIn(call.Args)
		if len(texts) == 0 {
			continue
		}
		function := nameOf(call.Fun)
		name := s.prefixes[function] + texts[0]
		if !strings.HasPrefix(name, namespace) {
			continue
		}
		if function == "BuildInfo" { // its callers give only the name
			texts = append(texts, "Always 1. The labels identify the build.", "version", "goversion")
		}
		if len(texts) < 2 || !strings.HasSuffix(texts[1], ".") {
			return nil, fmt.Errorf("the help of %s must be a literal that ends with a full stop", name)
		}
		metrics = append(metrics, metric{name: name, kind: s.kindOf(name, call), help: texts[1], labels: texts[2:]})
	}
	if len(metrics) == 0 {
		return nil, errors.New("found no declaration")
	}
	return metrics, nil
}

func (s *source) kindOf(name string, call *ast.CallExpr) string {
	switch {
	case strings.HasSuffix(name, "_total"):
		return "counter"
	case nameOf(call.Fun) == "NewHistogramVec", s.histograms[s.variables[call]]:
		return "histogram"
	}
	return "gauge"
}

func parsePackage(dir string) (*source, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	s := &source{
		prefixes:   map[string]string{"RolloutDesc": namespace + "rollout_"}, // of package host
		variables:  map[ast.Expr]string{},
		histograms: map[string]bool{},
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		s.add(file)
	}
	return s, nil
}

func (s *source) add(file *ast.File) {
	function := ""
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.FuncDecl:
			function = n.Name.Name
		case *ast.BinaryExpr:
			prefix, _ := literal(n.X)
			if strings.HasPrefix(prefix, namespace) {
				s.prefixes[function] = prefix
			}
		case *ast.ValueSpec:
			for i, value := range n.Values {
				s.variables[value] = n.Names[i].Name
			}
		case *ast.CallExpr:
			s.calls = append(s.calls, n)
			if nameOf(n.Fun) == "histogram" {
				s.histograms[nameOf(n.Args[1])] = true
			}
		}
	}
}

// literalsIn returns the strings among some arguments, including those in structs and slices.
func literalsIn(args []ast.Expr) (texts []string) {
	for _, arg := range args {
		if field, ok := arg.(*ast.KeyValueExpr); ok {
			arg = field.Value
		}
		if composite, ok := arg.(*ast.CompositeLit); ok {
			texts = append(texts, literalsIn(composite.Elts)...)
		}
		if text, ok := literal(arg); ok {
			texts = append(texts, text)
		}
	}
	return texts
}

// literal evaluates a string literal, or a concatenation of them.
func literal(e ast.Expr) (string, bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(e.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		left, leftOK := literal(e.X)
		right, rightOK := literal(e.Y)
		return left + right, leftOK && rightOK
	}
	return "", false
}

// nameOf returns an identifier without its package, or "" for any other expression.
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
