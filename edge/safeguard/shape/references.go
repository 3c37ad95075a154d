package shape

import (
	"bytes"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// ReferenceKind is the purpose of a file in a page.
type ReferenceKind string

// The kinds of references.
const (
	Script ReferenceKind = "script"
	Style  ReferenceKind = "style"
)

// Reference is a file that a browser must load for a page to work.
type Reference struct {
	Kind   ReferenceKind
	URL    string // as the page has it
	Module bool
}

// References returns the scripts and style sheets that an HTML document names, in its order, and the
// URL of its base element, if any.
func References(body []byte) (base string, all []Reference) {
	t, templates := html.NewTokenizer(bytes.NewReader(body)), 0
	for t.Next() != html.ErrorToken {
		tag := t.Token()
		opens := tag.Type == html.StartTagToken || tag.Type == html.SelfClosingTagToken
		switch {
		case tag.Data == "template" && tag.Type == html.StartTagToken:
			templates++
		case tag.Data == "template" && tag.Type == html.EndTagToken:
			templates = max(templates-1, 0)
		case !opens || templates > 0: // a browser loads nothing in a template
		case tag.Data == "base" && base == "":
			base, _ = attribute(tag, "href")
		default:
			if r := referenceOf(tag); r.URL != "" {
				all = append(all, r)
			}
		}
	}
	return base, all
}

// referenceOf returns the zero Reference if a current browser loads nothing for the tag.
func referenceOf(tag html.Token) Reference {
	switch tag.Data {
	case "script":
		source, _ := attribute(tag, "src")
		kind, _ := attribute(tag, "type")
		kind = strings.ToLower(kind)
		_, forOldBrowsers := attribute(tag, "nomodule")
		if runs := kind == "" || kind == "module" || strings.HasSuffix(kind, "/javascript"); runs && !forOldBrowsers {
			return Reference{Script, source, kind == "module"}
		}
	case "link":
		target, _ := attribute(tag, "href")
		rel, _ := attribute(tag, "rel")
		relations := strings.Fields(strings.ToLower(rel))
		if slices.Contains(relations, "modulepreload") {
			return Reference{Script, target, true}
		}
		if slices.Contains(relations, "stylesheet") && !slices.Contains(relations, "alternate") {
			return Reference{Style, target, false}
		}
	}
	return Reference{}
}

func attribute(tag html.Token, name string) (value string, found bool) {
	for _, a := range tag.Attr {
		if a.Key == name {
			return strings.TrimSpace(a.Val), true
		}
	}
	return "", false
}

// Images returns the sources of the img elements of an HTML document, as the page has them.
func Images(body []byte) (sources []string) {
	t := html.NewTokenizer(bytes.NewReader(body))
	for t.Next() != html.ErrorToken {
		if tag := t.Token(); tag.Data == "img" {
			if source, _ := attribute(tag, "src"); source != "" {
				sources = append(sources, source)
			}
		}
	}
	return sources
}
