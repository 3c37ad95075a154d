package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestDeclaredNames covers names that a healthy process does not show, such as optional JSON fields
// and the metrics of failures. Each released declaration must be contained in a current one,
// whatever its Go name or package.
func TestDeclaredNames(t *testing.T) {
	t.Parallel()
	declared := declarations(t, moduleRoot)
	for _, line := range releasedLines(t, "declarations.txt") {
		want := slices.DeleteFunc(strings.Fields(line), func(name string) bool { return slices.Contains(removedDeclarations, name) })
		missing := want
		for _, have := range declared {
			if have[0] != want[0] { // another kind
				continue
			}
			rest := slices.DeleteFunc(slices.Clone(want), func(name string) bool {
				return slices.Contains(have, name)
			})
			if len(rest) < len(missing) {
				missing = rest
			}
			if len(missing) == 0 {
				break
			}
		}
		if len(missing) > 0 {
			t.Errorf("%q was removed from %q", missing, line)
		}
	}
}

var literalKinds = map[string]*regexp.Regexp{
	"metric:":   regexp.MustCompile(`^guardyn_\w*[a-z]$`),
	"variable:": regexp.MustCompile(`^(GUARDYN|OTEL)_\w*[A-Z0-9]$`),
	"route:":    regexp.MustCompile(`^(GET|PUT|POST|PATCH|DELETE) /\S*$`),
}

type sourceFile struct {
	path   string // absolute
	syntax *ast.File
}

// parseSource parses the module's files that gdn is built from.
func parseSource(t testing.TB, root string) (source []sourceFile) {
	paths, err := tool(root, "go", "list", "-deps", "-f",
		`{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`,
		"./cmd/gdn")
	check(t, err)
	for line := range strings.Lines(paths) {
		path := strings.TrimSpace(line)
		syntax, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		check(t, err)
		source = append(source, sourceFile{path, syntax})
	}
	return source
}

// declarations lists the JSON objects, metrics, variables, ServeMux routes and error codes in the
// source of gdn. Each item is a kind followed by names.
func declarations(t testing.TB, root string) (found [][]string) {
	files := map[*ast.File]string{}
	structs := map[string][]*ast.StructType{}
	var aliases []*ast.TypeSpec
	prefixes := map[[2]string]string{} // by directory and function that prefixes metric names
	for _, source := range parseSource(t, root) {
		file := source.syntax
		files[file] = filepath.Dir(source.path)
		function := ""
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				function = n.Name.Name
			case *ast.BinaryExpr:
				if prefix := literal(n.X); strings.HasPrefix(prefix, "guardyn_") {
					prefixes[[2]string{files[file], function}] = prefix
				}
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok {
					structs[n.Name.Name] = append(structs[n.Name.Name], s)
				} else if n.Assign.IsValid() {
					aliases = append(aliases, n)
				}
			}
		}
	}
	for _, a := range aliases {
		structs[a.Name.Name] = append(structs[a.Name.Name], structs[baseName(a.Type)]...)
	}
	for file, dir := range files {
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.StructType:
				if names := jsonNames(n, structs); len(names) > 0 {
					found = append(found, append([]string{"json:"}, names...))
				}
			case *ast.CallExpr:
				if prefix := prefixes[[2]string{dir, baseName(n.Fun)}]; prefix != "" && len(n.Args) > 0 {
					found = append(found, []string{"metric:", prefix + literal(n.Args[0])})
				}
			case *ast.BasicLit:
				for kind, pattern := range literalKinds {
					if text := literal(n); pattern.MatchString(text) {
						found = append(found, strings.Fields(kind+" "+text))
					}
				}
			}
		}
	}
	for _, code := range errorCodes(files) {
		found = append(found, []string{"code:", code})
	}
	return found
}

// jsonNames returns the JSON names of the tagged fields of s and of the structs it embeds directly.
func jsonNames(s *ast.StructType, structs map[string][]*ast.StructType) (names []string) {
	for _, field := range s.Fields.List {
		name, _, _ := strings.Cut(reflect.StructTag(literal(field.Tag)).Get("json"), ",")
		if name != "" && name != "-" {
			names = append(names, name)
		} else if len(field.Names) == 0 {
			for _, embedded := range structs[baseName(field.Type)] {
				names = append(names, jsonNames(embedded, nil)...)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// baseName returns the last identifier in e: T for *pkg.T.
func baseName(e ast.Expr) (name string) {
	for n := range ast.Preorder(e) {
		if id, ok := n.(*ast.Ident); ok {
			name = id.Name
		}
	}
	return name
}

// literal returns the value of a string literal, or "" for any other expression.
func literal(e ast.Expr) (text string) {
	if l, _ := e.(*ast.BasicLit); l != nil {
		text, _ = strconv.Unquote(l.Value)
	}
	return text
}
