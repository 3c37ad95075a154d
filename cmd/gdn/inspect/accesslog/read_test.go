package accesslog

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

const stamp = ` - - [31/Dec/2026:00:40:01 +0000] `

var lines = map[string]Entry{
	`192.0.2.1` + stamp + `"GET /a?b=1 HTTP/1.1" 200 5 "-" "curl/8.0"`: {Kind: Request, Method: "GET", Target: "/a?b=1", UserAgent: "curl/8.0", Status: 200},
	`2001:db8::1` + stamp + `"HEAD / HTTP/2.0" 304 -`:                  {Kind: Request, Method: "HEAD", Target: "/", Status: 304},
	`192.0.2.1` + stamp + `"GET /caf\xC3\xA9/\x22{x} y HTTP/1.1" 404 0 "-" "-" "198.51.100.1" rt=0.1`: {
		Kind: Request, Method: "GET", Target: `/caf%C3%A9/"{x}%20y`, Status: 404,
	},
	`WWW.example.com:443 192.0.2.1 - ann lee [31/Dec/2026:00:40:01 +0000] "POST /\"a\\ HTTP/1.1" 403 7 "http://a/\"" "A \"B\""`: {
		Kind: Request, Host: "www.example.com", Method: "POST", Target: `/"a\`, UserAgent: `A "B"`, Status: 403,
	},
	`Dec 31 00:40:01 web nginx[7]: 192.0.2.1` + stamp + `"GET /old" 200 5`: {Kind: Request, Method: "GET", Target: "/old", Status: 200},
	`{"level":"info","msg":"handled request","request":{"method":"GET","host":"example.com:8443","uri":"/é","headers":{"User-Agent":["a] \""]}},"status":0}`: {
		Kind: Request, Host: "example.com", Method: "GET", Target: "/%C3%A9", UserAgent: `a] "`,
	},
	"2026/12/31 00:40:01.000\t\x1b[34mINFO\x1b[0m\thttp.log.access\thandled request\t" + `{"request": {"method": "GET", "host": "[::1]", "uri": "/"}, "status": 308}`: {
		Kind: Request, Host: "::1", Method: "GET", Target: "/", Status: 308,
	},

	`192.0.2.1` + stamp + `"\x16\x03\x01 /" 400 157 "-" "-"`:            {Kind: Other},
	`192.0.2.1` + stamp + `"-" 408 -`:                                   {Kind: Other},
	`192.0.2.1` + stamp + `"GET http://example.net/ HTTP/1.1" 400 0`:    {Kind: Other},
	`{"level":"info","ts":1.5,"msg":"serving initial configuration"}`:   {Kind: Other},
	`192.0.2.1` + stamp + `"GET /cut`:                                   {},
	`2026/12/31 00:40:01 [error] 7#7: *1 open() "/srv/a" failed (2: …)`: {},
}

func readAll(data []byte) (all []Entry, err error) {
	r, err := NewReader(bytes.NewReader(data))
	for err == nil {
		var e Entry
		if e, err = r.Next(); err == nil {
			all = append(all, e)
		}
	}
	if errors.Is(err, io.EOF) {
		return all, nil
	}
	return all, err
}

func TestFormats(t *testing.T) {
	for line, want := range lines {
		want.Line = 1
		if got, err := readAll([]byte(line)); err != nil || !slices.Equal(got, []Entry{want}) {
			t.Errorf("%s:\n got %+v, %v\nwant %+v", line, got, err, want)
		}
	}
}

func TestOneRequestInEachFormat(t *testing.T) {
	const (
		target   = "/a?b=1&c"
		combined = `"GET /a?b=1&c HTTP/1.1" 403 5 "-" "curl"`
		managed  = `403 - GET https example.com "/a?b=1&c" [Client 192.0.2.1] [Length 5] [Gzip -] `
		traefik  = `{"DownstreamStatus":403,"OriginStatus":0,"RequestHost":"example.com","RequestMethod":"GET",` +
			`"RequestPath":"/a?b=1\u0026c","level":"info","msg":"","request_User-Agent":"curl"}`
	)
	docker := func(stream, line string) string {
		return fmt.Sprintf(`{"log":%q,"stream":%q,"time":"2026-12-31T00:40:01.5Z"}`, line+"\n", stream)
	}
	for want, lines := range map[Entry][]string{
		{Kind: Request, Method: "GET", Target: target, UserAgent: "curl", Status: 403}: {
			`Dec 31 00:40:01 172.18.0.1 proxy[7]: 192.0.2.1 - ` + combined + ` 0.002 0.002 .`, // Harbor
			`192.0.2.1 - {ann} [31/Dec/2026:00:40:01 +0000] "TLSv1.3" ` + combined,
			"\"192.0.2.1\"\t\"GET /a?b=1&c HTTP/2.0\"\t\"403\"\t\"5\"\t\"-\"\t\"curl\"",
			`{"request":"GET /a?b=1&c HTTP/1.1","uri":"/index.php","status":"403","http_user_agent":"curl"}`,
			`{"method":"GET","uri":"/a","args":"b=1&c","status":403,"ua":"curl","host":"-"}`,
			docker("stdout", "192.0.2.1"+stamp+combined),
		},
		{Kind: Request, Host: "example.com", Method: "GET", Target: target, UserAgent: "curl", Status: 403}: {
			`[31/Dec/2026:00:40:01 +0000] - 502, 200 ` + managed + `[Sent-to app] "curl" "https://example.net/"`,
			`[31/Dec/2026:00:40:01 +0000] ` + managed + `"curl" "-"`,
			`{"host":"example.com","request_method":"GET","request_uri":"/a?b=1&c","args":"x","status":403,"http_user_agent":"curl"}`,
			traefik, "traefik-1  | " + traefik, docker("stderr", traefik),
		},
		{Kind: Request, Host: "example.com", Method: "GET", Target: target}: {"HTTPS://ann@Example.com:8443/a?b=1&c#top", `"http://example.com/a?b=1&c"`},
		{Kind: Request, Host: "example.com", Method: "GET", Target: "/"}:    {"https://example.com"},
		{Kind: Request, Method: "GET", Target: target}:                      {target},
		{Kind: Other}: {
			`192.0.2.1 - "\x16\x03" 400 0 "-" "-"`, `{"request":"","status":"400"}`, `{"level":"info","message":"Starting provider"}`,
			docker("stderr", "[notice] 1#1: start worker"), docker("stdout", "https://example.com/setup"),
		},
		{Kind: Unreadable}: {
			"/docker-entrypoint.sh: Configuration complete", "example.com", `{"uri":"/a","status":200}`, docker("stdout", "GET|/a|200"),
			`2026/12/31 00:40:01 [error] 7#7: *1 access forbidden, request: "GET /a HTTP/1.1", host: "example.com"`,
		},
	} {
		for _, line := range lines {
			if got := parse(line); got != want {
				t.Errorf("%s:\n got %+v\nwant %+v", line, got, want)
			}
		}
	}
}

func gzipped(text string) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	io.WriteString(w, text) //nolint:errcheck // a buffer does not fail
	w.Close()
	return b.Bytes()
}

func TestLinesAreNumberedPastBlankAndLongOnes(t *testing.T) {
	const request = "192.0.2.1" + stamp + `"GET / HTTP/1.1" 200 5`
	first, second := "\ufeff"+request+"\r\n\r\n", strings.Repeat("x", 2*maxLine)+"\n\x00\x00"+request
	for name, data := range map[string][]byte{"plain": []byte(first + second), "two gzip members": append(gzipped(first), gzipped(second)...)} {
		got, err := readAll(data)
		if err != nil || len(got) != 3 || got[0].Kind != Request || got[1] != (Entry{Line: 3}) || got[2].Line != 4 || got[2].Kind != Request {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestDamagedAndUnsupportedCompression(t *testing.T) {
	whole := gzipped("a line\n")
	for want, data := range map[string][]byte{"unexpected EOF": whole[:len(whole)-6], "zstd -dc": []byte("\x28\xb5\x2f\xfd\x00")} {
		if _, err := readAll(data); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// FuzzReader checks that no log can yield a request that would be sent as something else.
func FuzzReader(f *testing.F) {
	for line := range lines {
		f.Add([]byte(line))
	}
	f.Add(gzipped("192.0.2.1" + stamp + `"GET /\x0D\x0AHost: a HTTP/1.1" 200 5`))
	f.Fuzz(func(t *testing.T, data []byte) {
		entries, _ := readAll(data)
		previous := 0
		for _, e := range entries {
			unsafe := strings.ContainsFunc(e.Method+e.Target, func(r rune) bool { return r <= ' ' || r >= 0x7f })
			if unsafe || e.Line <= previous || (e.Kind == Request) != strings.HasPrefix(e.Target, "/") {
				t.Errorf("after line %d: %+v", previous, e)
			}
			previous = e.Line
		}
	})
}
