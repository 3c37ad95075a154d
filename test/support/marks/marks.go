// Package marks writes a configuration in which every part of a response carries the same number,
// its mark. A response that mixes two versions is therefore detected.
//
// The mark is in both TXT records of one.test, in the chain from alias.one.test into two.test, and
// in the request and response headers of www.one.test.
package marks

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
)

// Write puts mark k in the draft. The zones one.test and two.test must exist. For OfPage, one.test
// also needs the version_header setting, and a default pool with Origin.
func Write(ctx context.Context, c *client.Client, k int) error {
	one := fmt.Sprintf(`$TTL 60
@ SOA ns1 hostmaster 1 7200 3600 1209600 300
@ NS ns1
ns1 A 192.0.2.53
@ TXT "mark=%[1]d first"
@ TXT "mark=%[1]d second"
alias CNAME c%[1]d.two.test.
www A 127.0.0.1 ; proxied
`, k)
	two := fmt.Sprintf("$TTL 60\nc%[1]d TXT \"mark=%[1]d\"\n", k)
	for name, file := range map[string]string{"one.test": one, "two.test": two} {
		if _, err := c.ImportZone(ctx, name, strings.NewReader(file), client.ImportOptions{Replace: true, YesDelete: true}); err != nil {
			return fmt.Errorf("import %s: %w", name, err)
		}
	}
	for phase, of := range map[string]string{
		// Request headers set by rules are part of the cache key, so leave the cached paths unmarked.
		"transform_request":  `http.path != "/kept" && http.path != "/renewed"`,
		"transform_response": "true",
	} {
		rules := client.Ruleset{Rules: []zone.Rule{{
			Expression: of, Action: zone.ActionSetHeader,
			Parameters: zone.Parameters{Name: "x-mark", Value: fmt.Sprint(k)},
		}}}
		if _, _, err := c.PutRuleset(ctx, "one.test", phase, rules, client.WriteOptions{}); err != nil {
			return fmt.Errorf("put %s: %w", phase, err)
		}
	}
	return nil
}

// Origin responds with the host and path of the request, and returns its mark in a header.
func Origin(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("x-seen-mark", r.Header.Get("x-mark"))
	fmt.Fprintf(w, "origin %s %s\n", r.Host, r.URL.RequestURI())
}

// OfAnswer returns the mark of a TXT answer, or an error if it is incomplete or mixes versions.
func OfAnswer(in *dns.Msg) (string, error) {
	if in.Rcode != dns.RcodeSuccess || !in.Authoritative || len(in.Answer) != 2 {
		return "", fmt.Errorf("answer is not whole: %s", in)
	}
	var marks []string
	for _, rr := range in.Answer {
		switch rr := rr.(type) {
		case *dns.TXT:
			mark, _, _ := strings.Cut(strings.TrimPrefix(strings.Join(rr.Txt, ""), "mark="), " ")
			marks = append(marks, mark)
		case *dns.CNAME:
			marks = append(marks, strings.TrimSuffix(strings.TrimPrefix(rr.Target, "c"), ".two.test."))
		default:
			return "", fmt.Errorf("unexpected record %s", rr)
		}
	}
	if marks[0] != marks[1] || marks[0] == "" {
		return "", fmt.Errorf("one answer of two versions: %s", in)
	}
	return marks[0], nil
}

// PageURL is the page that OfPage expects.
const PageURL = "http://www.one.test/page?x=1"

// OfPage returns the mark of a response, or an error if it is incomplete or mixes versions.
func OfPage(resp *http.Response, body string) (string, error) {
	if resp.StatusCode != http.StatusOK || body != "origin www.one.test /page?x=1\n" {
		return "", fmt.Errorf("answer is not whole: %s %q", resp.Status, body)
	}
	mark := resp.Header.Get("x-mark")
	if seen := resp.Header.Get("x-seen-mark"); mark == "" || seen != mark {
		return "", fmt.Errorf("one answer of two versions: request rules marked %q, response rules %q", seen, mark)
	}
	if resp.Header.Get("x-guardyn-version") == "" {
		return "", fmt.Errorf("answer does not name its version")
	}
	return mark, nil
}
