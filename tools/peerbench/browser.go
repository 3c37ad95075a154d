package main

import (
	"net/http"
	"strings"
)

// contentType is that of the origin's responses. No server compresses it, so all send the same bytes.
const contentType = "image/png"

// browserHeaders are those with which Chromium requests an image.
var browserHeaders = []string{
	`sec-ch-ua-platform: "Linux"`,
	"User-Agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/156.0.0.0 Safari/537.36",
	`sec-ch-ua: "Chromium";v="156", "Not=A?Brand";v="24"`,
	"sec-ch-ua-mobile: ?0",
	"Accept: image/avif,image/webp,image/apng,image/svg+xml,image/*,*/*;q=0.8",
	"Sec-Fetch-Site: same-origin",
	"Sec-Fetch-Mode: no-cors",
	"Sec-Fetch-Dest: image",
	"Referer: https://" + plainHost + "/articles/",
	"Accept-Encoding: gzip, deflate, br, zstd",
	"Accept-Language: en-US,en;q=0.9",
	"Cookie: theme=dark; visitor=8f14e45fceea167a5a36dedd4bea2543",
}

// browserFlags returns browserHeaders as flags of wrk and h2load.
func browserFlags() (flags []string) {
	for _, line := range browserHeaders {
		flags = append(flags, "-H", line)
	}
	return flags
}

func addBrowserHeaders(h http.Header) {
	for _, line := range browserHeaders {
		name, value, _ := strings.Cut(line, ": ")
		h.Set(name, value)
	}
}
