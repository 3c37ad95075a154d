package learned

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

const storedLines = `{"zone":"z","format":1,"name":"www.example.com","method":"GET","path":"/a","header":"Accept: text/html\n","status":200,"clients":3,"seen":"2026-01-02T03:00:00Z"}
{"zone":"z","format":1,"name":"example.com","type":15,"seen":"2026-01-02T03:00:00Z"}
`

func rewrite(data string) (string, error) {
	var out []byte
	_, err := ParseLines([]byte(data), func(id zone.ID, e Entry) { out = AppendLines(out, id, []Entry{e}) })
	return string(out), err
}

func TestDamagedLinesLoseNoOthers(t *testing.T) {
	const seen = `"seen":"2026-01-02T03:00:00Z"}` + "\n"
	for damage, want := range map[string]string{
		"":                      "",
		"\r\n\n":                "",
		"\x00\x00\n":            "1 of 3 lines are damaged, starting with line 1",
		storedLines[:40] + "\n": "1 of 3",
		`{"name":"a.example","method":"GET","path":"no slash","status":200,` + seen:            "1 of 3",
		`{"name":"a.example","method":"GET","path":"/","status":7,` + seen:                     "1 of 3",
		`{"name":"a..example","type":1,` + seen:                                                "1 of 3",
		`{"name":"a.example","type":1,"header":"` + strings.Repeat("a", maxLine) + `",` + seen: "1 of 3",
	} {
		got, err := rewrite(damage + storedLines)
		if got != storedLines || (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: got %q, %v", damage, got, err)
		}
	}
}

func TestEntriesOfFormat0AreCleaned(t *testing.T) {
	for fields, want := range map[string]string{
		`"path":"/pricing","status":200,"clients":3`:                                          "/pricing true",
		`"path":"/metrics","status":403,"clients":3`:                                          "/metrics true",
		`"path":"/set","status":200,"clients":3,"had_query":true`:                             "/set false",
		`"path":"/gate/open","status":200,"clients":3,"response":"Cache-Control: no-store\n"`: "/gate/open false",
		`"path":"/s/Xk3fPq9LmZt7aBc","status":200,"clients":3`:                                "/s/* false",
		`"path":"/Xk3fPq9LmZt7aBc/*.pdf","pattern":true,"status":200`:                         "/*.pdf false",
		`"path":"/unsubscribe/ann@example.com","status":200,"clients":2`:                      "/unsubscribe/* false",
		`"path":"/dav/ann/*.ics","pattern":true,"status":200`:                                 "/dav/*.ics false",
		`"path":"/ann","status":200,"clients":2`:                                              "/* false",
		`"path":"/ann","status":403,"clients":2`:                                              "",
	} {
		got := ""
		stored := `{"name":"a.example","method":"GET","seen":"2026-01-02T03:00:00Z",` + fields + "}"
		outdated, err := ParseLines([]byte(stored), func(_ zone.ID, e Entry) { got = fmt.Sprint(e.Path, " ", e.Repeatable()) })
		if got != want || !outdated || err != nil {
			t.Errorf("%s: got %q, %t, %v, want %q", fields, got, outdated, err, want)
		}
	}
}

func FuzzParseLines(f *testing.F) {
	f.Add(storedLines)
	f.Add(strings.ReplaceAll(storedLines, `"format":1,`, ""))
	f.Fuzz(func(t *testing.T, data string) {
		once, _ := rewrite(data)
		if twice, err := rewrite(once); err != nil || twice != once {
			t.Errorf("%q became %q, %v", once, twice, err)
		}
	})
}
