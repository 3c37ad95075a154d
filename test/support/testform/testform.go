// Package testform fills in the console's forms like a browser without scripts.
package testform

import (
	"cmp"
	"net/url"
	"strings"

	"golang.org/x/net/html"
)

// Values returns what a browser would send for the first form of a page with this ID, or nil if there is none.
func Values(page, id string) url.Values {
	document, _ := html.Parse(strings.NewReader(page)) // only its reader can fail
	for form := range document.Descendants() {
		if form.Data != "form" {
			continue
		}
		if values := valuesOf(form); values.Get("do") == id {
			return values
		}
	}
	return nil
}

func valuesOf(form *html.Node) url.Values {
	values, name := url.Values{}, ""
	for n := range form.Descendants() {
		a := map[string]string{}
		for _, attribute := range n.Attr {
			a[attribute.Key] = attribute.Val
		}
		_, checked := a["checked"]
		_, selected := a["selected"]
		name = cmp.Or(a["name"], name)

		switch {
		case checked:
			values.Add(name, cmp.Or(a["value"], "on"))
		case a["type"] == "hidden":
			values.Add(name, a["value"])
		case n.Data == "input" && a["type"] != "checkbox" && a["type"] != "file", n.Data == "option" && (selected || !values.Has(name)):
			values.Set(name, a["value"])
		case n.Parent.Data == "textarea":
			values.Set(name, strings.ReplaceAll(n.Data, "\n", "\r\n"))
		}
	}
	return values
}
