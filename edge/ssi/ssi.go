// Package ssi expands the server-side includes of nginx and Apache. It supports the commands include and
// echo.
package ssi

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

const (
	// Marker begins every directive.
	Marker = "<!--#"
	// VariablePrefix begins the names of the request headers that hold variables.
	VariablePrefix = "X-Ssi-"
	// MaxSize limits the total size of a page's files and variables.
	MaxSize = 1 << 20
	// maxIncludes limits the includes of a page, at any depth. It also ends a cycle.
	maxIncludes = 64
)

// A Page is one response that is being assembled.
type Page struct {
	// Read returns the content of the file at a URL of the same site. It may stop reading after more
	// than MaxSize bytes.
	Read func(target string) ([]byte, error)
	// Header is that of the request.
	Header http.Header

	out            []byte
	size, includes int
}

var (
	// directive matches only the commands that a server would run, because comments can begin with # too.
	directive = regexp.MustCompile(`(?s)<!--#\s*(include|echo|if|elif|else|endif|set|config|block|endblock|exec|fsize|flastmod|printenv)\b(.*?)-->`)
	attribute = regexp.MustCompile(`^\s*(\w+)\s*=\s*(?:"([^"]*)"|'([^']*)')`)
)

// Expand returns text with its directives replaced. path is the escaped path of its URL. It fails for an
// unsupported directive, because ignoring a condition would send what that hides.
func (p *Page) Expand(path string, text []byte) ([]byte, error) {
	p.out = make([]byte, 0, len(text))
	err := p.expand(path, text)
	return p.out, err
}

func (p *Page) expand(path string, text []byte) error {
	if err := p.count(len(text)); err != nil {
		return err
	}
	for {
		found := directive.FindSubmatchIndex(text)
		if found == nil {
			p.out = append(p.out, text...)
			return nil
		}
		p.out = append(p.out, text[:found[0]]...)
		command, attributes := string(text[found[2]:found[3]]), text[found[4]:found[5]]
		if err := p.run(path, command, attributes); err != nil {
			return err
		}
		text = text[found[1]:]
	}
}

func (p *Page) count(size int) error {
	p.size += size
	if p.size > MaxSize {
		return fmt.Errorf("the page and its includes exceed %d KiB", MaxSize>>10)
	}
	return nil
}

func (p *Page) run(path, command string, text []byte) error {
	attributes, wellFormed := parseAttributes(text)
	target := cmp.Or(attributes["virtual"], attributes["file"])
	fallback, hasFallback := attributes["default"]
	delete(attributes, "default")
	switch simple := wellFormed && len(attributes) == 1; {
	case simple && command == "include" && target != "":
		return p.include(path, target)
	case simple && command == "echo" && attributes["var"] != "":
		if !hasFallback {
			fallback = "(none)" // as in nginx and Apache
		}
		return p.echo(attributes["var"], fallback)
	}
	return fmt.Errorf("%s has an unsupported %s directive; use only include with virtual or file, and echo with var and default", path, command)
}

// parseAttributes returns false if text holds anything but attributes.
func parseAttributes(text []byte) (attributes map[string]string, wellFormed bool) {
	attributes = map[string]string{}
	for {
		found := attribute.FindSubmatch(text)
		if found == nil {
			return attributes, len(bytes.TrimSpace(text)) == 0
		}
		attributes[string(found[1])] = string(found[2]) + string(found[3])
		text = text[len(found[0]):]
	}
}

func (p *Page) include(path, target string) error {
	p.includes++
	if p.includes > maxIncludes {
		return fmt.Errorf("the page has more than %d includes, or %s includes itself", maxIncludes, path)
	}
	base, baseErr := url.ParseRequestURI(path)
	reference, err := url.Parse(target)
	if cmp.Or(baseErr, err) != nil || reference.Scheme != "" || reference.Host != "" {
		return fmt.Errorf("%s includes %.100q, which is not a path", path, target)
	}
	included := base.ResolveReference(reference)
	text, err := p.Read(included.RequestURI())
	if err != nil {
		return fmt.Errorf("%s includes %.100q: %w", path, included.EscapedPath(), err)
	}
	return p.expand(included.EscapedPath(), text)
}

func (p *Page) echo(name, fallback string) error {
	value := html.EscapeString(p.Header.Get(VariablePrefix + strings.ReplaceAll(name, "_", "-")))
	if err := p.count(len(value)); err != nil {
		return err
	}
	p.out = append(p.out, cmp.Or(value, fallback)...)
	return nil
}
