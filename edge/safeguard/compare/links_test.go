package compare

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
)

func TestLinksMustStillLeadToTheSite(t *testing.T) {
	const own = "https://" + www
	formats := map[string]func(w http.ResponseWriter, base string){
		"HTML": func(w http.ResponseWriter, base string) { fmt.Fprintf(w, `<html><a href="%s/cart">Cart</a>`, base) },
		"JSON": func(w http.ResponseWriter, base string) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"next": "%s\/items?page=2"}`, strings.ReplaceAll(base, "/", `\/`))
		},
		"header": func(w http.ResponseWriter, base string) { w.Header().Set("Link", "<"+base+"/items>; rel=next") },
	}
	for _, c := range []struct{ before, after, want string }{
		{own, "http://127.0.0.1:3000", "internal address"},
		{own, "https://app:8443", "internal address"},
		{own, "http://copy.example.net:80", "internal address"},
		{own, "http://" + www, "plain HTTP"},
		{own, "https://cdn.example.org", ""},
		{own, "", ""},
		{own, "http://localhost/cart " + own, ""},
		{"http://" + www, own, ""},
		{"http://10.0.0.1", "http://10.0.0.2", ""},
	} {
		for format, write := range formats {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(site())
				n.apps["old"] = func(w http.ResponseWriter, _ *http.Request) { write(w, c.before) }
				n.apps["copy"] = func(w http.ResponseWriter, _ *http.Request) { write(w, c.after) }
				got := summary(n.compare(10, site(serve("copy"))))
				if !strings.Contains(got, c.want) || strings.Contains(got, "links") != (c.want != "") {
					t.Errorf("%s, %+v: got %q", format, c, got)
				}
			})
		}
	}
}
