package ssi

import (
	"io/fs"
	"net/http"
	"strings"
	"testing"
)

func expand(text string) (string, error) {
	files := map[string]string{
		"/a/title.html": "Title", "/b/nested.html": `<!--#include file="leaf.html"-->`, "/b/leaf.html": "Leaf",
		"/a/loop.html": `<!--#include virtual="loop.html" -->`, "/half": strings.Repeat("x", MaxSize/2),
	}
	page := Page{
		Header: http.Header{"X-Ssi-Sub-Dir": {`<a '">`}, "Cookie": {"secret"}},
		Read: func(target string) ([]byte, error) {
			if content, exists := files[target]; exists {
				return []byte(content), nil
			}
			return nil, fs.ErrNotExist
		},
	}
	out, err := page.Expand("/a/index.html", []byte(text))
	return string(out), err
}

func TestDirectivesAreExpanded(t *testing.T) {
	for text, want := range map[string]string{
		`1<!--#include virtual="title.html" -->2`:                      "1Title2",
		"<!--# include\nvirtual = '/a/title.html'-->":                  "Title",
		`<!--#include virtual="../../b/nested.html" -->`:               "Leaf",
		`<!--# echo var="sub_dir" default="" -->`:                      "&lt;a &#39;&#34;&gt;",
		`[<!--#echo var="cookie" default="" -->]<!--#echo var="b" -->`: "[](none)",
		`<!--#### notes --><!--#iffy--><!--#include `:                  `<!--#### notes --><!--#iffy--><!--#include `,
	} {
		if got, err := expand(text); got != want || err != nil {
			t.Errorf("%s: got %q and %v, want %q", text, got, err, want)
		}
	}
}

func TestAPageThatCannotBeCompletedFails(t *testing.T) {
	for text, want := range map[string]string{
		`<!--#include virtual="none.html" -->`:                             "does not exist",
		`<!--#include virtual="loop.html" -->`:                             "more than 64 includes",
		`<!--#include virtual="/half" --><!--#include virtual="/half" -->`: "exceed 1024 KiB",
		`<!--#include virtual="//example.net/a/title.html" -->`:            "not a path",
		`<!--#include virtual="title.html" wait="yes" -->`:                 "unsupported include",
		`<!--#include virtual=title.html -->`:                              "unsupported include",
		`<!--#echo var="sub_dir" encoding="none" -->`:                      "unsupported echo",
		`<!--#if expr="$staff" -->for staff only<!--#endif -->`:            "unsupported if",
	} {
		if _, err := expand(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
