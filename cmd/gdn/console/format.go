package console

import (
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// pick is a conditional expression. Both values are evaluated.
func pick[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}

func errorOf[T any](_ T, err error) error { return err }

func first[T any](items []T, n int) []T { return items[:min(len(items), n)] }

// number formats n with thousands separators.
func number[N int | uint64](n N) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

func count[N int | uint64](n N, noun string) string {
	return number(n) + " " + noun + pick(n == 1, "", "s")
}

func percent(part, total uint64) string {
	if total == 0 {
		return "–"
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", 100*float64(part)/float64(total)), ".0") + "%"
}

var (
	leadingAcronym = regexp.MustCompile(`^(acme|dns|hsts|https?|ip|sni|soa|tls|ttl|url)\b`)
	leadingName    = regexp.MustCompile(`^[\w-]+([._]\w|://)`)
)

// Capitalize starts a sentence. It leaves a leading domain name, URL or identifier as it is.
func Capitalize(s string) string {
	if leadingName.MatchString(s) {
		return s
	}
	s = leadingAcronym.ReplaceAllStringFunc(s, strings.ToUpper)
	for _, c := range s {
		return string(unicode.ToUpper(c)) + strings.TrimPrefix(s, string(c))
	}
	return s
}

// label turns an identifier such as rolled_back into words.
func label[S ~string](id S) string { return Capitalize(strings.ReplaceAll(string(id), "_", " ")) }

// excerpt shortens user text for a table and makes its control characters visible.
func excerpt(s string) string {
	const most = 400
	if len(s) > most {
		s = safetext.Clip(s, most) + "…"
	}
	return safetext.Visible(s)
}

// some lists the first names and counts the rest.
func some(names []string) string {
	return plural.FirstNames(names, 8)
}

// relative describes t as in "3 hours ago" or "in 20 days".
func relative(t time.Time) string {
	d := time.Since(t).Abs()
	unit, name := 24*time.Hour, "day"
	switch {
	case d < time.Minute:
		return pick(time.Until(t) > 5*time.Second, "in under a minute", "just now")
	case d < time.Hour:
		unit, name = time.Minute, "minute"
	case d < 48*time.Hour:
		unit, name = time.Hour, "hour"
	}
	text := count(int(d.Round(unit)/unit), name)
	return pick(t.After(time.Now()), "in "+text, text+" ago")
}

// tone is the class that gives a state its colour. The state is always also written out.
type tone string

const (
	neutral tone = "neutral"
	good    tone = "good"
	active  tone = "active"
	warning tone = "warning"
	bad     tone = "bad"
)

// toneOf returns the tone of a state of a zone, change, rollout, certificate or rule test.
func toneOf(state string) tone {
	switch state {
	case "live", "served", "confirmed", "committed", "healthy", "serving", "passed", "valid", "matched", "add", "delegated":
		return good
	case "pending", "queued", "published", "voting", "on_trial", "watching", "issuing", "renewing", "change":
		return active
	case "rolled_back", "undone", "inconclusive", "expiring", "aborted", "partly_delegated":
		return warning
	case "held", "rejected", "reverted", "harmful", "failed", "failing", "expired", "invalid", "erred", "remove":
		return bad
	}
	return neutral
}
