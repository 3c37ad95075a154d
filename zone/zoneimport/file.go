// Package zoneimport reads the records that a DNS provider exports, as a zone file or as JSON or
// YAML record sets, and finds likely mistakes in them. It also reads plain IP lists.
package zoneimport

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
	"github.com/guardyn-edge/guardyn/zone"
)

// MaxWarnings limits the warnings of each code. One more says that the rest are omitted.
const MaxWarnings = 100

// File is a parsed export.
type File struct {
	*zone.ZoneFile
	apex zone.Name
}

// Read parses an export in any supported format and encoding, without holding all of its text. admit
// is as in [zone.ReadZoneFileFunc]. Unless r or admit fails, the error is a [zone.LineErrors].
func Read(r io.Reader, apex zone.Name, admit func(zone.Record, int) error) (*File, error) {
	text := bufio.NewReader(newline.NewReader(textfile.NewReader(r)))
	var c converter
	var file *zone.ZoneFile
	head, err := text.Peek(text.Size())
	switch {
	case err != nil && !errors.Is(err, io.EOF):
	case bytes.HasPrefix(bytes.TrimSpace(head), []byte("```")):
		err = errorAt(1, "the text is in a Markdown code block; remove the lines that start with ```")
	case jsonStart.Match(head):
		file, err = c.parse(func() error { return c.readJSON(text) }, apex, admit)
	case yamlStart.Match(head):
		file, err = c.parse(func() error { return c.readYAML(text) }, apex, admit)
	default:
		file, err = zone.ReadZoneFileFunc(text, apex, admit)
	}
	if err != nil {
		return nil, err
	}
	return &File{file, apex}, nil
}

// parse reads the text that convert writes, as it is written, and reports the lines of the original.
func (c *converter) parse(convert func() error, apex zone.Name, admit func(zone.Record, int) error) (*zone.ZoneFile, error) {
	in, out := io.Pipe()
	c.text = bufio.NewWriter(out)
	var failure error
	var converting sync.WaitGroup
	converting.Go(func() {
		if failure = convert(); failure == nil {
			failure = c.text.Flush()
		}
		_ = out.CloseWithError(failure)
	})
	file, err := zone.ReadZoneFileFunc(in, apex, admit)
	_ = in.Close()
	converting.Wait()
	if failure != nil && !errors.Is(failure, io.ErrClosedPipe) {
		return nil, failure
	}
	if bad, ok := errors.AsType[zone.LineErrors](err); ok {
		for i := range bad {
			bad[i].Line, bad[i].Column = c.lines[bad[i].Line-1], 0
		}
	}
	if err != nil {
		return nil, err
	}
	for i, line := range file.Lines {
		file.Lines[i] = c.lines[line-1]
	}
	for i, w := range file.Warnings {
		file.Warnings[i].Line = c.lines[w.Line-1]
	}
	for i, r := range file.Routed {
		file.Routed[i].Line, file.Routed[i].Warning.Line = c.lines[r.Line-1], c.lines[r.Line-1]
	}
	if file.SOA != nil {
		file.SOALine = c.lines[file.SOALine-1]
	}
	file.Warnings = append(file.Warnings, c.warnings...)
	file.Translated.Provider = c.provider
	return file, nil
}

// Warnings collects at most MaxWarnings warnings of each code.
type Warnings struct {
	list   []zone.LineWarning
	counts map[string]int

	badTargets map[string]bool
}

// HasBadTarget reports whether a record with this [zone.Record.Label] got a warning about its target.
func (w *Warnings) HasBadTarget(label string) bool { return w.badTargets[label] }

// Add adds a warning. Line 0 stands for the whole file.
func (w *Warnings) Add(line int, code, format string, args ...any) {
	if w.counts == nil {
		w.counts = map[string]int{}
	}
	if w.counts[code]++; w.counts[code] > MaxWarnings+1 {
		return
	}
	message := fmt.Sprintf(format, args...)
	if w.counts[code] > MaxWarnings {
		message += " (further warnings of this kind are omitted)"
	}
	w.list = append(w.list, zone.LineWarning{Line: line, Code: code, Message: message})
}

// Sorted returns the warnings in line order.
func (w *Warnings) Sorted() []zone.LineWarning {
	slices.SortStableFunc(w.list, func(a, b zone.LineWarning) int { return cmp.Compare(a.Line, b.Line) })
	return w.list
}
