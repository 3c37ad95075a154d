package shape

import (
	"net/http"
	"strings"
	"testing"
)

func of(contentType, body string) *Shape {
	body, cut := strings.CutSuffix(body, "…")
	return Of(http.Header{"Content-Type": {contentType}}, []byte(body), !cut)
}

func TestLacks(t *testing.T) {
	const (
		asHTML, asJSON, asText = "text/html; charset=utf-8", "application/json", "text/plain"

		shop = `<html><head><title>Shop</title><script src="/static/app.3f9a2c.js"></script></head><body>` +
			`<nav class="menu"><a href="/cart">Cart</a></nav><main>Boots and tents at 12:01</main></body></html>`
		release = `<html><head><title>Outdoor store</title><script src="/static/app.77b0e1.js"></script></head><body>` +
			`<nav class="menu wide"><a href="/cart">Basket</a></nav><aside>Sale!</aside><main>Ropes, lamps</main></body></html>`
		welcome = `<html><head><title>Welcome to nginx!</title><style>body { width: 35em }</style></head><body><h1>Welcome to nginx!</h1>` +
			`<p>If you see this page, the web server is installed and working. See <a href="http://nginx.org/">nginx.org</a>.</p></body></html>`
		list = `{"items":[{"id":1,"name":"a","note":"x"},{"id":2,"name":"b"}],"next":null,"by_day":{"2026-01-01":3}}`
	)
	for name, c := range map[string]struct{ oldType, old, again, newType, now, want string }{
		"new release":       {asHTML, shop, "", asHTML, release, ""},
		"welcome page":      {asHTML, shop, "", asHTML, welcome, "an unrelated page"},
		"small site":        {asHTML, "<html><body><h1>Our shop</h1></body></html>", "", asHTML, welcome, "an unrelated page"},
		"small release":     {asHTML, "<h1>blue</h1>", "", asHTML, "<h1>green</h1>", ""},
		"mixed old pool":    {asHTML, shop, welcome, asHTML, welcome, ""},
		"empty page":        {asHTML, shop, "", asHTML, "\n", "an empty response"},
		"page for JSON":     {asJSON, list, "", asHTML, shop, "text/html"},
		"equivalent type":   {"text/javascript", "a()", "", "application/javascript", "b()", ""},
		"unknown type":      {"", "a", "", asHTML, shop, ""},
		"other text":        {asText, "version one", "", asText, "ok", ""},
		"short for long":    {asText, strings.Repeat("Disallow: /cart\n", 99), "", asText, "It works", "an unrelated text"},
		"added key":         {asJSON, list, "", asJSON, `{"items":[{"id":7,"name":"c","tags":[]}],"next":"x","by_day":{"2026-01-02":1},"more":true}`, ""},
		"empty list":        {asJSON, list, "", asJSON, `{"items":[],"next":null,"by_day":{}}`, ""},
		"lost key":          {asJSON, list, "", asJSON, `{"items":[{"id":1}],"next":null,"by_day":{}}`, "JSON without items[].name"},
		"other type":        {asJSON, list, "", asJSON, `{"items":[{"id":"1","name":"a"}],"next":null,"by_day":{}}`, "JSON in which items[].id is a string"},
		"other document":    {asJSON, list, "", asJSON, `[]`, "JSON that is an array"},
		"key that varies":   {asJSON, `{"a":1,"b":1}`, `{"a":1,"c":1}`, asJSON, `{"a":2}`, ""},
		"invalid":           {asJSON, list, "", asJSON, `<html>`, "invalid JSON"},
		"key after the cut": {asJSON, list, "", asJSON, `{"items":[{"id":1,"name":"a"},{"id…`, ""},
		"lost key, cut":     {asJSON, `[{"id":1},{"i…`, "", asJSON, `[{"key":1},{"k…`, "JSON without [].id"},
		"deep":              {asJSON, strings.Repeat("[", 50000), "", asJSON, "[]", ""},
	} {
		old := Series{of(c.oldType, c.old), of(c.oldType, c.old)}
		if c.again != "" {
			old[1] = of(c.oldType, c.again)
		}
		if got := old.Lacks(of(c.newType, c.now)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func FuzzResemblesItself(f *testing.F) {
	f.Add(`{"a":[{"b":1},{"c":null}],"a":2}`, true)
	f.Add(`<title>a</title><p class="b">c`, false)
	f.Fuzz(func(t *testing.T, body string, complete bool) {
		for _, contentType := range []string{"text/html", "application/json", "text/plain"} {
			s := Of(http.Header{"Content-Type": {contentType}}, []byte(body), complete)
			if got := (Series{s, s}).Lacks(s); got != "" {
				t.Errorf("as %s, the body differs from itself: %s", contentType, got)
			}
		}
	})
}
