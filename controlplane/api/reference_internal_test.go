package api

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/template"
)

// WriteRouteReference writes the manual's page of routes. It is in a test file because the table of
// routes is not exported.
func WriteRouteReference(w io.Writer, h *Handler) error {
	type section struct {
		Title string
		Rows  []string
	}
	zones := &section{Title: "Zone routes"}
	byAccess := map[audience]*section{
		public:       {Title: "Public routes"},
		forUsers:     {Title: "Workspace routes"},
		forOperators: {Title: "Operator routes"},
	}
	routes := slices.DeleteFunc(h.allRoutes(), func(rt *route) bool { return rt.access == forNodes })
	slices.SortStableFunc(routes, func(a, b *route) int { return strings.Compare(a.pattern, b.pattern) })

	known := queryParameters()
	parameters := map[string]string{}
	for _, rt := range routes {
		s := byAccess[rt.access]
		if strings.HasPrefix(rt.pattern, "/v1/zones") {
			s = zones
		}
		s.Rows = append(s.Rows, referenceRow(rt))
		for _, name := range rt.query {
			parameters[name] = known[name].description
		}
	}
	page, err := template.ParseFiles("testdata/routes.tmpl")
	if err != nil {
		return err
	}
	sections := []*section{byAccess[public], zones, byAccess[forUsers], byAccess[forOperators]}
	return page.Execute(w, map[string]any{"Sections": sections, "Parameters": parameters})
}

func referenceRow(rt *route) string {
	role := cmp.Or(rt.role, "any")
	actions := codeList(rt.scope.requestable())
	switch {
	case rt.access == public:
		role, actions = "none", "any"
	case rt.access == forOperators:
		role = "operator"
	case slices.Equal(rt.scope, scopeAny):
		actions = "any"
	}
	return fmt.Sprintf("| `%s %s` | %s | %s | %s | %s |", rt.method, rt.pattern, rt.summary, role, actions, codeList(rt.query))
}

func codeList[S ~string](names []S) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, "`"+string(name)+"`")
	}
	return strings.Join(quoted, ", ")
}
