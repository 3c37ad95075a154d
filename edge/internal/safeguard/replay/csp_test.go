package replay

import (
	"bytes"
	"compress/gzip"
	"strings"
	"testing"
)

func TestContentPolicy(t *testing.T) {
	csp := func(value string) edits { return edits{setHeader(contentPolicy, value)} }
	const own, js = `<link rel=stylesheet href=/a.css><script src="/app.js"></script>`, "Content-Type: text/javascript"
	visit := func(markup, code string) hits {
		return hits{{line: "/", body: markup}, {line: "/app.js", got: js, body: code}}
	}
	page, strict := visit(own, "render()"), csp("default-src 'self'")
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write([]byte(own))
	w.Close()
	huge := own + strings.Repeat(" ", 1<<20)
	checkAll(t, map[string]scenario{
		"no scripts allowed":    {nil, csp("script-src 'none'"), page, "blocks the page's scripts from its own host"},
		"own files only":        {nil, strict, page, ""},
		"own host by name":      {nil, csp("default-src " + www), page, ""},
		"absolute own URL":      {nil, strict, visit(`<script src="//www.example.com/app.js"></script>`, "render()"), ""},
		"another host only":     {nil, csp("script-src cdn.example.org"), page, "scripts"},
		"strict-dynamic":        {nil, csp("script-src 'self' 'strict-dynamic' 'nonce-a'"), page, "scripts"},
		"sandbox":               {nil, csp("sandbox"), page, "sandbox"},
		"page without scripts":  {nil, csp("default-src 'none'"), hits{{line: "/", body: "<p>Hello"}}, ""},
		"inline script":         {nil, strict, visit("<script>secret()</script>", "x"), "inline scripts"},
		"inline script allowed": {nil, csp("default-src 'self' 'unsafe-inline'"), visit("<script>secret()</script>", "x"), ""},
		"inline script by hash": {nil, csp("script-src 'sha256-qznLcsROx4GACP2dm0UCKCzCG+HiZ1guq6ZZDob/Tng='"), visit("<script>alert('Hello, world.');</script>", "x"), ""},
		"block of data":         {nil, strict, visit(`<script type="application/ld+json">{}</script>`, "x"), ""},
		"event handler":         {nil, strict, visit(`<a onclick="go()">`, "x"), "event handlers"},
		"style attribute":       {nil, strict, visit(`<p style="color: red">`, "x"), "style attributes"},
		"foreign style sheet":   {nil, strict, visit(`<link rel=stylesheet href="https://cdn.example.org/a.css">`, "x"), "styles"},
		"foreign script":        {nil, csp("default-src 'self' cdn.example.org"), visit(`<script src="https://cdn.example.org/a.js"></script>`, "x"), "a script from cdn.example.org, which was not scanned"},
		"script that connects":  {nil, strict, visit(own, "fetch(api)"), "connections"},
		"script calls its host": {nil, strict, visit(own, `fetch("/api/" + id)`), ""},
		"script calls an API":   {nil, strict, visit(own, "fetch('https://api.example.org/v1')"), "blocks the page's connections to https://api.example.org"},
		"API is allowed":        {nil, csp("default-src 'self' api.example.org"), visit(own, "fetch('https://api.example.org/v1')"), ""},
		"computed host":         {nil, csp("default-src 'self' api.example.org"), visit(own, "fetch(`https://api.example.org${x}`)"), "connections"},
		"form":                  {nil, csp("form-action 'self'"), visit(`<form action="https://pay.example.org/secret"><form>`, "x"), "forms that submit to https://pay.example.org"},
		"frame":                 {nil, strict, visit(`<iframe src="https://video.example.org/1">`, "x"), "frames from https://video.example.org"},
		"two harms":             {nil, strict, visit(own+`<link rel=stylesheet href=//cdn.example.org/a.css>`, "fetch(api)"), "connections & styles from cdn.example.org"},
		"script that evaluates": {nil, strict, visit(own, "new Function(text)"), "eval"},
		"script not sampled":    {nil, strict, page[:1], "may block the page's connections & page's styles & style attributes"},
		"script is cached":      {nil, csp("script-src 'self'"), page[:1], ""},
		"script too large":      {nil, csp("script-src 'self'"), visit(own, huge), "not scanned"},
		"one signed-in page":    {nil, strict, append(visit(own, "x"), hit{line: "/pay", sent: "Cookie: session=secret", body: "<script>pay()</script>"}), "inline scripts GET /pay"},
		"compressed page":       {nil, strict, hits{{line: "/", got: html + "|Content-Encoding: gzip", body: packed.String()}, page[1]}, ""},
		"damaged compression":   {nil, strict, hits{{line: "/", got: html + "|Content-Encoding: br", body: own}, page[1]}, "not scanned"},
		"page too large":        {nil, strict, visit(huge, "x"), "not scanned"},
		"similar page scanned":  {nil, strict, hits{{line: "/blog/a", body: own}, {line: "/blog/b", body: huge}, page[1]}, ""},
		"policy on JSON":        {nil, csp("default-src 'none'"), hits{{line: "/", got: "Content-Type: application/json"}}, ""},
		"policy without limits": {nil, csp("frame-ancestors 'none'; upgrade-insecure-requests; object-src 'none'"), page[:1], ""},
		"report only":           {nil, edits{setHeader(contentPolicy+"-Report-Only", "default-src 'none'")}, page, ""},
		"source added":          {csp("default-src 'self' a.example.org"), csp("default-src 'self' *.example.org b.example.net"), page[:1], ""},
		"source removed":        {csp("connect-src 'self' a.example.org"), csp("connect-src 'self'"), visit(own, "fetch(api)"), "connections"},
		"nonce disables inline": {csp("style-src 'unsafe-inline'"), csp("style-src 'unsafe-inline' 'nonce-a'"), visit("<style>p{}</style>", "x"), "styles"},
		"origin's policy": {nil, csp("script-src 'self'"), hits{
			{line: "/", got: html + "|" + contentPolicy + ": script-src 'self' 'nonce-a'", body: "<script nonce=a>go()</script>"},
		}, "scripts"},
	})
}
