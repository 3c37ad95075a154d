package siteverify

import (
	"bytes"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/shape"
)

// minDistinction is the number of words by which two changing pages differ, unless one comes from the URL.
// Fewer may be the name of a server.
const minDistinction = 3

// stockError matches the title of the error pages that nginx and Apache generate.
var stockError = regexp.MustCompile(`<title>[45]\d\d [A-Za-z -]+</title>(?s:.*)(<center>|<address>|</p>\s*</body>)`)

// judgeContent compares the bodies of responses with the same status. Both servers have the same origin
// or files behind them, so a body that the old server repeats exactly must not change at all.
func (p *pair) judgeContent() []finding {
	old, now := p.last()
	what := "the body"
	if old.status >= http.StatusBadRequest {
		if p.isStockError() {
			return nil
		}
		what = "the error page"
	}
	identical := func(r *response) bool { return bytes.Equal(r.body, now.body) && sameSize(r, now) }
	isStatic := !slices.ContainsFunc(p.old, func(r *response) bool { return !bytes.Equal(r.body, old.body) || r.size != old.size })
	sameType := old.header.Get("Content-Type") == now.header.Get("Content-Type")
	if sameType && slices.ContainsFunc(p.old, identical) {
		return nil
	}
	if lack := shapes(p.old).Lacks(now.shape()); lack != "" {
		return []finding{p.differs(Content, what+" becomes "+lack)}
	}
	if old.shape().Type != "" && now.shape().Type == "" && now.size != 0 {
		return []finding{p.differs(Content, what+" loses its media type")}
	}
	onlyVaries := !isStatic && !p.changesWords()
	if onlyVaries || slices.ContainsFunc(p.old, identical) {
		return nil
	}
	f := p.differs(Content, what+" differs")
	if !p.private && shapes(p.old).Textual() {
		was, is := excerpts(old.body, now.body)
		f.old, f.now = f.old+was, f.now+is
	}
	return []finding{f}
}

func sameSize(a, b *response) bool { return a.size < 0 || b.size < 0 || a.size == b.size }

// isStockError reports whether the old server's error page is not worth keeping: it is empty, a few words
// from a directive, or the server's own.
func (p *pair) isStockError() bool {
	const fewWords, stockSize = 100, 1024
	old, now := p.last()
	fromNode := bytes.HasPrefix(now.body, fmt.Appendf(nil, "%d %s\n", now.status, http.StatusText(now.status)))
	isTerse := len(old.body) <= fewWords && !bytes.ContainsAny(old.body, "<{") && fromNode
	isGenerated := len(old.body) <= stockSize && stockError.Match(old.body)
	return len(old.body) == 0 || isTerse || isGenerated
}

// changesWords reports whether a page that varies anyway always has other words on the node. A word of the
// URL shows that the origin gets another path.
func (p *pair) changesWords() bool {
	was, now := shapes(p.old), shapes(p.now)
	if !was.Textual() || !now.Textual() {
		return false
	}
	inURL := shape.Tokens(p.target)
	fromURL := func(token string) bool { return inURL[token] }
	words := shape.Distinction(was, now, fromURL)
	// A short number from the URL can be part of a time by chance.
	telling := func(token string) bool { return fromURL(token) && strings.Trim(token, "0123456789") != "" }
	return len(words) >= minDistinction || slices.ContainsFunc(words, telling)
}

func shapes(responses []*response) (all shape.Series) {
	for _, r := range responses {
		all = append(all, r.shape())
	}
	return all
}

// excerpts quotes both bodies around their first difference.
func excerpts(a, b []byte) (string, string) {
	const before, length = 30, 90
	at := 0
	for at < len(a) && at < len(b) && a[at] == b[at] {
		at++
	}
	from := max(at-before, 0)
	quote := func(body []byte) string {
		return fmt.Sprintf(", from byte %d: %q", from, body[from:min(from+length, len(body))])
	}
	return quote(a), quote(b)
}
