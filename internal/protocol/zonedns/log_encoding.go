package zonedns

import (
	"bytes"
	"compress/flate"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/go-json-experiment/json"
)

// The log shares one managed record with the rest of the state, so that a serial has one meaning.
// Compression lets about five times as many updates fit.
const (
	// LogSize is the size of an encoded State, in bytes, up to which its log takes more updates. It leaves
	// room for keys and challenges.
	LogSize = 32 << 10
	// maxExpandedLog limits the entries before compression, in bytes.
	maxExpandedLog = 1 << 20
)

var compressors = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, flate.BestSpeed) // the level is valid
	return w
}}

// encodedLog holds both forms of a log. It is immutable.
type encodedLog struct {
	entries Entries
	text    []byte
	// expanded is the size of the entries before compression.
	expanded int
}

// recentLogs holds the last logs that were encoded. To accept one batch of updates, a
// control plane reads, measures, compares and writes the same log about ten times.
var recentLogs logCache

type logCache struct {
	added atomic.Uint32
	slots [8]atomic.Pointer[encodedLog]
}

func (c *logCache) add(l *encodedLog) {
	oldest := c.added.Add(1) % uint32(len(c.slots))
	c.slots[oldest].Store(l)
}

func (c *logCache) find(matches func(*encodedLog) bool) *encodedLog {
	for i := range c.slots {
		if l := c.slots[i].Load(); l != nil && matches(l) {
			return l
		}
	}
	return nil
}

func sameEntry(a, b Entry) bool {
	sameChange := a.ID == b.ID && a.Requeued == b.Requeued && a.Key == b.Key && a.Combined == b.Combined
	sameProgress := a.Accepted == b.Accepted && a.Published == b.Published
	return sameChange && sameProgress && slices.EqualFunc(a.Edits, b.Edits, sameEdit)
}

func sameEdit(a, b Edit) bool {
	sameSet := a.Name == b.Name && a.Type == b.Type
	sameTTL := a.TTL == b.TTL && a.ZeroTTL == b.ZeroTTL
	return a.Action == b.Action && sameSet && sameTTL && slices.Equal(a.Contents, b.Contents)
}

func (all Entries) encode() (*encodedLog, error) {
	known := recentLogs.find(func(l *encodedLog) bool { return slices.EqualFunc(l.entries, all, sameEntry) })
	if known != nil {
		return known, nil
	}
	expanded, err := json.Marshal([]Entry(all))
	if err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	w := compressors.Get().(*flate.Writer)
	defer compressors.Put(w)
	w.Reset(&packed)
	// A buffer accepts every write.
	_, _ = w.Write(expanded)
	_ = w.Close()
	text, err := json.Marshal(packed.Bytes())
	if err != nil {
		return nil, err
	}
	l := &encodedLog{entries: slices.Clone(all), text: text, expanded: len(expanded)}
	recentLogs.add(l)
	return l, nil
}

// MarshalJSON encodes the entries as JSON, compressed with DEFLATE, in base64.
func (all Entries) MarshalJSON() ([]byte, error) {
	l, err := all.encode()
	if err != nil {
		return nil, err
	}
	return bytes.Clone(l.text), nil
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (all *Entries) UnmarshalJSON(text []byte) error {
	known := recentLogs.find(func(l *encodedLog) bool { return bytes.Equal(l.text, text) })
	if known != nil {
		*all = slices.Clone(known.entries)
		return nil
	}
	var packed []byte
	if err := json.Unmarshal(text, &packed); err != nil {
		return err
	}
	// The margin covers the marks of published entries, and the merge of two logs after a restore.
	expanded := io.LimitReader(flate.NewReader(bytes.NewReader(packed)), 8*maxExpandedLog)
	return json.UnmarshalRead(expanded, (*[]Entry)(all))
}

// EncodedSize returns the bytes that a log with only these entries takes.
func EncodedSize(entries Entries) int {
	text, _ := entries.MarshalJSON() // entries that cannot be encoded never enter a log
	return len(text)
}

// LogFits reports whether the log of s is within its limits.
func (s *State) LogFits() bool {
	l, err := s.Updates.Entries.encode()
	if err != nil || l.expanded > maxExpandedLog {
		return false
	}
	value, err := Encode(s)
	return err == nil && len(value[field]) <= LogSize
}
