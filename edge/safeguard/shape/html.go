package shape

import (
	"bytes"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// page is the outline of an HTML document.
type page struct {
	title string
	words set // of the visible text
	tags  set
	// markup holds what is specific to an application: its less common tags, and the words in its
	// class names, IDs and links.
	markup set
}

// commonTags also occur in the default and error pages of web servers.
var commonTags = strings.Fields("a b body br center div em h1 h2 head hr html meta p span style title")

func pageOf(body []byte) page {
	p, t := page{words: set{}, tags: set{}, markup: set{}}, html.NewTokenizer(bytes.NewReader(body))
	for inside := ""; t.Next() != html.ErrorToken; {
		switch token := t.Token(); token.Type {
		case html.StartTagToken, html.SelfClosingTagToken:
			inside = token.Data
			p.addTag(token)
		case html.EndTagToken:
			inside = ""
		case html.TextToken:
			if inside == "title" && p.title == "" {
				p.title = strings.TrimSpace(token.Data)
			}
			if inside != "script" && inside != "style" {
				addWords(p.words, "", token.Data)
			}
		}
	}
	return p
}

func (p *page) addTag(tag html.Token) {
	if p.tags[tag.Data] = true; !slices.Contains(commonTags, tag.Data) {
		p.markup[tag.Data] = true
	}
	for _, a := range tag.Attr {
		switch a.Key {
		case "class", "id", "href", "src", "action":
			addWords(p.markup, a.Key+"=", a.Val)
		}
	}
}

func addWords(to set, prefix, text string) {
	for word := range words(Tokens(text)) {
		to[prefix+word] = true
	}
}

// minMarkup is the amount of specific markup by which an application can be recognised.
const minMarkup = 3

// resembles reports whether now retains the title, the text or the markup of p.
func (p page) resembles(now page) bool {
	switch {
	case p.title != "" && p.title == now.title, overlap(p.words, now.words) >= minOverlap:
		return true
	case len(p.markup) >= minMarkup:
		return 2*shared(p.markup, now.markup) >= len(p.markup)
	}
	return len(p.tags)+len(now.tags) == 0 || overlap(p.tags, now.tags) >= 0.75
}
