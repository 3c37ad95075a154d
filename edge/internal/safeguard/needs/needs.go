// Package needs lists what a page or a script does that a Content Security Policy can forbid.
package needs

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

// Kind is something that one group of directives controls.
type Kind byte

// The kinds of needs.
const (
	Script         Kind = 's'
	Handler        Kind = 'h' // an attribute with a script
	Eval           Kind = 'e'
	Style          Kind = 'c'
	StyleAttribute Kind = 'a'
	Connection     Kind = 'n'
	Form           Kind = 'f'
	Frame          Kind = 'i'
)

// Sources besides origins and hashes.
const (
	Self = "'self'"
	// Any stands for a source that only running a script would reveal.
	Any = "?"
)

// List holds needs with their sources, in the syntax of a policy. It never has paths or text from
// the document. The empty List means that the needs are unknown.
type List string

// Usual lists what most applications' scripts do: make connections and add styles.
const Usual = List(string(Connection) + Any + " " + string(Style) + Any + " " + string(StyleAttribute) + Any)

// maxList limits the length of a List. The needs of a page that exceeds it are unknown.
const maxList = 1 << 10

// Sources returns the sources of one kind.
func (l List) Sources(k Kind) (sources []string) {
	for entry := range strings.FieldsSeq(string(l)) {
		if Kind(entry[0]) == k {
			sources = append(sources, entry[1:])
		}
	}
	return sources
}

type builder struct {
	text    strings.Builder
	unknown bool
}

func (b *builder) add(k Kind, source string) {
	entry := string(k) + source + " "
	if b.text.Len() <= maxList && !strings.Contains(" "+b.text.String(), " "+entry) {
		b.text.WriteString(entry)
	}
}

func (b *builder) list() List {
	if b.unknown || b.text.Len() > maxList {
		return ""
	}
	return List(" " + b.text.String())
}

// signs lists the words by which a script shows a need. Most also occur in harmless code, which
// errs on the side of caution.
var signs = [...]struct {
	kind  Kind
	words []string
}{
	{Eval, []string{"eval", "Function(", "WebAssembly", `setTimeout("`, "setTimeout('"}},
	{Script, []string{`"script"`, "'script'", "`script`", "<script", "import(", `from"http`, `from "http`, "from 'http", `import"http`, `import "http`, "import 'http"}},
	{Handler, []string{"innerHTML", "insertAdjacentHTML", "document.write"}},
	{Style, []string{`"style"`, "'style'", "`style`", "<style", "stylesheet"}},
	{StyleAttribute, []string{`"style"`, "'style'", "`style`", "style="}},
}

var (
	connectors = [...]string{"fetch", "XMLHttpRequest", "WebSocket", "EventSource", "sendBeacon", "WebTransport"}
	// literalTarget matches the start of a call whose first argument spells out its origin.
	literalTarget = regexp.MustCompile(`^\(\s*["'` + "`" + `]((?:\w+://[\w.:-]+)?/)[\w.-]`)
)

func (b *builder) addScript(code []byte) {
	for _, word := range connectors {
		for _, rest, found := bytes.Cut(code, []byte(word)); found && b.text.Len() <= maxList; _, rest, found = bytes.Cut(rest, []byte(word)) {
			if target := literalTarget.FindSubmatch(rest[:min(len(rest), 300)]); target != nil {
				b.add(Connection, sourceOf(string(target[1])))
				continue
			}
			b.add(Connection, Any)
			break
		}
	}
	for _, s := range signs {
		if slices.ContainsFunc(s.words, func(word string) bool { return bytes.Contains(code, []byte(word)) }) {
			b.add(s.kind, Any)
		}
	}
}

// OfScript returns the needs of a JavaScript file.
func OfScript(code []byte) List {
	var b builder
	b.addScript(code)
	return b.list()
}

// OfPage returns the needs of an HTML document and its inline scripts.
func OfPage(document []byte) List {
	var b builder
	var inline Kind // the kind of the element whose text follows
	for t := html.NewTokenizer(bytes.NewReader(document)); ; {
		switch t.Next() {
		case html.ErrorToken:
			return b.list()
		case html.StartTagToken, html.SelfClosingTagToken:
			inline = b.addElement(t.Token())
		case html.TextToken:
			if inline == 0 {
				continue
			}
			text := t.Text()
			sum := sha256.Sum256(text)
			if b.add(inline, strings.ToLower("'sha256-"+base64.StdEncoding.EncodeToString(sum[:])+"'")); inline == Script {
				b.addScript(text)
			}
		default:
			inline = 0
		}
	}
}

// addElement returns the kind of the element's text, or 0 if a policy does not control it.
func (b *builder) addElement(tag html.Token) Kind {
	attributes := make(map[string]string, len(tag.Attr))
	for _, a := range slices.Backward(tag.Attr) { // browsers use the first of equal names
		value := strings.TrimSpace(a.Val)
		switch attributes[a.Key] = value; {
		case strings.HasPrefix(a.Key, "on"):
			b.add(Handler, Any)
			b.addScript([]byte(value))
		case strings.HasPrefix(strings.ToLower(value), "javascript:"):
			b.add(Script, Any)
		case a.Key == "style":
			b.add(StyleAttribute, Any)
		case a.Key == "formaction":
			b.add(Form, sourceOf(value))
		case a.Key == "srcdoc": // a document that inherits the policy
			b.unknown = true
		}
	}
	kind, rel := strings.ToLower(attributes["type"]), strings.ToLower(attributes["rel"])
	switch {
	case tag.Data == "base":
		b.unknown = b.unknown || sourceOf(attributes["href"]) != Self
	case tag.Data == "link" && strings.Contains(rel, "stylesheet"):
		b.add(Style, sourceOf(attributes["href"]))
	case tag.Data == "form":
		b.add(Form, sourceOf(attributes["action"]))
	case tag.Data == "iframe" && strings.Contains(attributes["src"], "/"): // not a blank one
		b.add(Frame, sourceOf(attributes["src"]))
	case tag.Data == "style":
		return Style
	case tag.Data != "script":
	case kind == "importmap":
		b.add(Script, Any)
	case kind != "" && kind != "module" && !strings.HasSuffix(kind, "script"): // a block of data
	case attributes["src"] != "":
		b.add(Script, sourceOf(attributes["src"]))
	default:
		return Script
	}
	return 0
}

// sourceOf returns the origin of a URL. It has no scheme if it uses that of the page.
func sourceOf(reference string) string {
	u, err := url.Parse(reference)
	switch {
	case err != nil || strings.Contains(reference, `\`):
		return Any
	case u.Host == "" && u.Scheme == "":
		return Self
	case u.Host == "":
		return u.Scheme + ":"
	case u.Scheme == "":
		return strings.ToLower(u.Host)
	}
	return u.Scheme + "://" + strings.ToLower(u.Host)
}
