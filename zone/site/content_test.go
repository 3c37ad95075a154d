package site

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestFilesAndHeadersAreLimited(t *testing.T) {
	headers := func(n int) map[string]string {
		all := map[string]string{}
		for i := range n {
			all[fmt.Sprint("X-", i)] = "v"
		}
		return all
	}
	for want, c := range map[string]Config{
		"":                                   {Files: "/" + strings.Repeat("d", 254), RequestHeaders: headers(32), ResponseHeaders: headers(32)},
		"the limit is 255":                   {Files: "/" + strings.Repeat("d", 255)},
		"request_headers has 33 entries":     {Files: "/srv", RequestHeaders: headers(33)},
		"response_headers has 33 entries":    {Files: "/srv", ResponseHeaders: headers(33)},
		"cors has 33 entries":                {Files: "/srv", CORS: strings.Fields(strings.Repeat("https://a.example ", 33))},
		"control character":                  {Files: "/srv", ResponseHeaders: map[string]string{"X-A": "a\r\nSet-Cookie: b"}},
		"two spellings":                      {Files: "/srv", ResponseHeaders: map[string]string{"X-A": "a", "x-a": "b"}},
		"the whole file system":              {Files: "//"},
		"not the path of a file that can be": {Files: "/srv", Fallback: "/.env"},
		"needs origins":                      {Files: "/srv", Paths: map[string]Path{"/a": {Files: "/srv/a", Fallback: zone.FallbackOrigin}}},
	} {
		_, err := Write(&zone.Zone{Name: zone.MustName("example.com")}, zone.MustName("www.example.com"), c, Options{})
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
