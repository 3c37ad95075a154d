package zonedns

import (
	"bytes"
	"compress/flate"
	"io"
	"sync"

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

// MarshalJSON encodes the entries as JSON, compressed with DEFLATE, in base64.
func (all Entries) MarshalJSON() ([]byte, error) {
	text, err := json.Marshal([]Entry(all))
	if err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	w := compressors.Get().(*flate.Writer)
	defer compressors.Put(w)
	w.Reset(&packed)
	// A buffer accepts every write.
	_, _ = w.Write(text)
	_ = w.Close()
	return json.Marshal(packed.Bytes())
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (all *Entries) UnmarshalJSON(text []byte) error {
	var packed []byte
	if err := json.Unmarshal(text, &packed); err != nil {
		return err
	}
	// The margin covers the marks of published entries, and the merge of two logs after a restore.
	expanded := io.LimitReader(flate.NewReader(bytes.NewReader(packed)), 8*maxExpandedLog)
	return json.UnmarshalRead(expanded, (*[]Entry)(all))
}

// LogFits reports whether the log of s is within its limits.
func (s *State) LogFits() bool {
	expanded, err := json.Marshal([]Entry(s.Updates.Entries))
	if err != nil || len(expanded) > maxExpandedLog {
		return false
	}
	value, err := Encode(s)
	return err == nil && len(value[field]) <= LogSize
}
