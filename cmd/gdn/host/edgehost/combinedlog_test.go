package edgehost

import (
	"bytes"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// logLine returns the line for a request with these further attributes.
func logLine(t *testing.T, format LogFormat, attrs ...any) string {
	t.Helper()
	var out bytes.Buffer
	l := newAccessLog(keepOpen{&out})
	start := time.Date(2027, 3, 2, 9, 15, 4, 0, time.FixedZone("", 3600))
	l.logger(format).Info("request", append([]any{"start", start, "seconds", 0.5, "client", "2001:db8::7", "status", 401}, attrs...)...)
	if err := l.close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestCombinedFormat(t *testing.T) {
	const at = "[02/Mar/2027:09:15:04 +0100]"
	for want, attrs := range map[string][]any{
		`2001:db8::7 - - ` + at + ` "-" 401 0 "-" "-"`: {slog.String("error", "invalid or incomplete request headers")},
		`2001:db8::7 - ann ` + at + ` "GET /old HTTP/2.0" 401 12 "https://a.example/" "A b/1"`: {
			"method", "GET", "path", "/new", "request_path", "/old", "protocol", "HTTP/2.0", "bytes", 12,
			"user", "ann", "basic_auth", "accepted", "referrer", "https://a.example/", "user_agent", "A b/1",
		},
		`2001:db8::7 wrong_password zo\xC3\xAB\x20b ` + at + ` "GET /\x22\x20 HTTP/1.1" 401 0 "\x5C" "\x22 \x0D\x0A\x1B\x7F"`: {
			"method", "GET", "request_path", `/" `, "protocol", "HTTP/1.1",
			"user", "zoë b", "basic_auth", "wrong", "referrer", `\`, "user_agent", "\" \r\n\x1b\x7f",
		},
	} {
		if got := logLine(t, LogCombined, attrs...); got != want+"\n" {
			t.Errorf("got  %swant %s", got, want)
		}
	}
}

func TestFail2banFilterMatchesOnlyWrongPasswords(t *testing.T) {
	file, err := os.ReadFile("../../../../packaging/fail2ban.conf")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(file), "failregex = ")
	section, _, _ = strings.Cut(section, "\n\n")
	either := regexp.MustCompile(`\n +`).ReplaceAllString(section, "|")
	filter := regexp.MustCompile("(?m)" + strings.ReplaceAll(either, "<ADDR>", "([0-9a-f.:]+)"))

	for _, format := range []LogFormat{LogJSON, LogCombined} {
		for result, want := range map[string]int{"wrong": 1, "missing": 0, "accepted": 0, "unchecked": 0} {
			for _, forged := range []string{"", "\n192.0.2.9 wrong_password ann [", `","client":"192.0.2.9","basic_auth":"wrong"}`, `\","basic_auth":"wrong",`} {
				line := logLine(t, format, "host", forged, "method", "GET", "request_path", forged, "user", forged, "basic_auth", result, "user_agent", forged)
				matches := filter.FindAllStringSubmatch(line, -1)
				if len(matches) != want || want == 1 && matches[0][1]+matches[0][2] != "2001:db8::7" {
					t.Errorf("got matches %q in %s", matches, line)
				}
			}
		}
	}
}
