//go:build dist && linux

package host

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// code matches a fenced block or an inline span.
var code = regexp.MustCompile("(?s)```\\w+\\s*(.*?)\\s*```|`([^`]+)`")

// section is the text below a heading of the manual.
type section struct {
	g          *guest
	name, text string
}

func (g *guest) manual(page, heading string) section {
	g.t.Helper()
	all, err := os.ReadFile(filepath.Join(*tree, "docs", page))
	g.must(err)
	_, text, _ := strings.Cut(string(all), "# "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n##")
	return section{g, page + ", " + heading, text}
}

// block returns the first code that contains part, without its indentation.
func (s section) block(part string) string {
	s.g.t.Helper()
	for _, m := range code.FindAllStringSubmatch(s.text, -1) {
		if text := m[1] + m[2]; strings.Contains(text, part) {
			return strings.ReplaceAll(text, "\n   ", "\n")
		}
	}
	s.g.t.Fatalf("%s has no code with %q", s.name, part)
	return ""
}

// line returns only the line of that code that contains part.
func (s section) line(part string) string {
	s.g.t.Helper()
	line := regexp.MustCompile(".*" + regexp.QuoteMeta(part) + ".*").FindString(s.block(part))
	return strings.TrimPrefix(line, "$ ")
}

var (
	editsFile      = regexp.MustCompile(`set (\w+)=(\S*) in (/\S+), and run (systemctl \w+ [\w-]+)`)
	editsContainer = regexp.MustCompile(`set (\w+)=(\S*) in the container's environment, and recreate it \((.*?)\)`)
	runsRestart    = regexp.MustCompile(`run (gdn restart --\S+ \S+)`)
)

// followAdvice changes a setting as the output of a command says.
func (g *guest) followAdvice(output string) {
	g.t.Helper()
	if m := editsFile.FindStringSubmatch(output); m != nil {
		g.run(fmt.Sprintf("sed -i /^%[1]s=/d %[3]s; echo %[1]s=%[2]s >>%[3]s; %[4]s", m[1], m[2], m[3], m[4]))
	} else if m := editsContainer.FindStringSubmatch(output); m != nil {
		g.run(fmt.Sprintf("sed -i 's|%[1]s=.*|%[1]s=%[2]s|' compose.yaml; %[3]s", m[1], m[2], m[3]))
	} else if m := runsRestart.FindStringSubmatch(output); m != nil {
		g.run(m[1])
	} else {
		g.t.Fatal("the output has no advice about a setting")
	}
}
