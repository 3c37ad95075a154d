package cli

import (
	"bytes"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf16"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// printf prints to standard output, escaping control characters in string arguments.
func (a *app) printf(format string, args ...any) {
	for i, arg := range args {
		if s, ok := arg.(string); ok {
			args[i] = safetext.Terminal(s)
		}
	}
	fmt.Fprintf(a.Stdout, format, args...)
}

// notef is like printf but writes to standard error.
func (a *app) notef(format string, args ...any) {
	for i, arg := range args {
		if s, ok := arg.(string); ok {
			args[i] = safetext.Terminal(s)
		}
	}
	fmt.Fprintf(a.Stderr, format, args...)
}

// printJSON prints v as indented JSON with terminal control characters escaped.
func (a *app) printJSON(v any) error {
	text, err := json.Marshal(v, jsontext.WithIndent("  "), json.Deterministic(true))
	if err != nil {
		return fmt.Errorf("print JSON: %w", err)
	}
	_, err = a.Stdout.Write(append(escapeJSON(text), '\n'))
	return err
}

// printJSONLine prints v on one line.
func (a *app) printJSONLine(v any) {
	text, err := json.Marshal(v, json.Deterministic(true))
	if err == nil {
		_, _ = a.Stdout.Write(append(escapeJSON(text), '\n'))
	}
}

// escapeJSON replaces terminal control characters with \u escapes. In valid JSON they can occur
// only inside strings.
func escapeJSON(text []byte) []byte {
	special := func(r rune) bool { return r >= 0x7f && safetext.IsControl(r) }
	if bytes.IndexFunc(text, special) < 0 {
		return text
	}
	var b bytes.Buffer
	for _, r := range string(text) {
		switch high, low := utf16.EncodeRune(r); {
		case !special(r):
			b.WriteRune(r)
		case r < 0x10000:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			fmt.Fprintf(&b, `\u%04x\u%04x`, high, low)
		}
	}
	return b.Bytes()
}

// table holds a header row and data rows for printTable.
type table struct {
	head []string
	rows [][]string
}

func (t *table) row(cells ...string) {
	t.rows = append(t.rows, cells)
}

// printTable prints t, or prints value as JSON if --json is set.
func (a *app) printTable(t *table, value any) error {
	if a.json {
		return a.printJSON(value)
	}
	w := tabwriter.NewWriter(a.Stdout, 0, 0, 2, ' ', 0)
	for _, cells := range append([][]string{t.head}, t.rows...) {
		for i, cell := range cells {
			cell = safetext.Terminal(cell)
			if cell == "" {
				cell = "-"
			}
			if i > 0 {
				fmt.Fprint(w, "\t")
			}
			fmt.Fprint(w, cell)
		}
		fmt.Fprintln(w)
	}
	return w.Flush()
}

// moment formats t in UTC. It returns "" for the zero time.
func moment(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05Z")
}

// colours reports whether output to standard output may carry colours.
func (a *app) colours() bool {
	return a.StdoutIsTerminal && a.Getenv("NO_COLOR") == "" && a.Getenv("TERM") != "dumb"
}

// paintPlan colours a plan's lines by their mark when colours are on.
func (a *app) paintPlan(text string) string {
	if !a.colours() {
		return text
	}
	const green, yellow, red, plain = "\x1b[32m", "\x1b[33m", "\x1b[31m", "\x1b[0m"
	lines := strings.SplitAfter(text, "\n")
	for i, line := range lines {
		body := strings.TrimSuffix(line, "\n")
		colour := ""
		switch trimmed := strings.TrimLeft(body, " "); {
		case strings.HasPrefix(trimmed, "! "), strings.HasPrefix(trimmed, "- "):
			colour = red
		case strings.HasPrefix(trimmed, "+ "):
			colour = green
		case strings.HasPrefix(trimmed, "~ "):
			colour = yellow
		}
		if colour != "" {
			lines[i] = colour + body + plain + line[len(body):]
		}
	}
	return strings.Join(lines, "")
}
