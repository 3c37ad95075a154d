package node

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/node/internal/chunks"
	"github.com/guardyn-edge/guardyn/seal"
)

// maxWhole is the size of the largest payload that is always stored in its slot file. Chunks would
// not make it cheaper to write.
const maxWhole = 48 << 10

// slotFiles reads and writes the files of slots, trials and candidates. Agent.work guards it.
type slotFiles struct {
	dir    *durable.Dir
	log    *slog.Logger
	chunks *chunks.Store
	// lists caches the chunk list of each file. It is nil for a whole, corrupt or missing file.
	lists map[string]chunks.List
	whole bool // store even large payloads in their files
}

func newSlotFiles(dir *durable.Dir, log *slog.Logger) *slotFiles {
	return &slotFiles{dir: dir, log: log, chunks: chunks.New(dir, log), lists: map[string]chunks.List{}}
}

// write stores a file durably, after the chunks that it lists.
func (f *slotFiles) write(name string, e envelope, payload []byte) (err error) {
	if !f.whole {
		defer f.sweepChunks() // also after a failure, to return the space of a full disk
	}
	var list chunks.List
	body := payload
	if e.Chunked = !f.whole && len(payload) > maxWhole; e.Chunked {
		if list, err = f.chunks.Put(payload); err != nil {
			return fmt.Errorf("slot %s: %w", name, err)
		}
		body = list
	}
	head, err := e.head()
	if err != nil {
		return fmt.Errorf("slot %s: %w", name, err)
	}
	delete(f.lists, name) // a failed write may leave either version
	if err = f.dir.Write(name, head, body); err == nil {
		f.lists[name] = list
	}
	return err
}

// open returns a file's envelope and body without reading any chunks.
func (f *slotFiles) open(name string) (e envelope, body []byte, err error) {
	raw, err := f.dir.Read(name, seal.MaxPayload+maxEnvelope)
	if err == nil {
		e, body, err = decodeSlot(raw)
	}
	switch {
	case e.Chunked:
		f.lists[name] = body
	case err == nil, errors.Is(err, errCorruptSlot), errors.Is(err, fs.ErrNotExist):
		f.lists[name] = nil
	}
	if err != nil {
		return envelope{}, nil, fmt.Errorf("slot %s: %w", name, err)
	}
	return e, body, nil
}

// read returns a file's envelope and payload, neither of which it verifies.
func (f *slotFiles) read(name string) (envelope, []byte, error) {
	e, body, err := f.open(name)
	if e.Chunked {
		if body, err = f.chunks.Get(body, seal.MaxPayload); err != nil {
			return envelope{}, nil, fmt.Errorf("slot %s: %w", name, err)
		}
		e.Chunked = false
	}
	return e, body, err
}

// list returns the chunks that a file needs. known is false if the file cannot be read now.
func (f *slotFiles) list(name string) (list chunks.List, known bool) {
	if _, known = f.lists[name]; !known {
		_, _, _ = f.open(name) // fills f.lists if it can
	}
	list, known = f.lists[name]
	return list, known
}

func (f *slotFiles) isChunked(name string) bool {
	list, _ := f.list(name)
	return list != nil
}

// makeWhole rewrites the named files to contain their payloads instead of lists of chunks. f.whole
// must be set. It keeps the chunks, so that the next process need not write them again.
func (f *slotFiles) makeWhole(names []string) (failed error) {
	for _, name := range names {
		if !f.isChunked(name) {
			continue
		}
		e, payload, err := f.read(name)
		if err == nil {
			err = f.write(name, e, payload)
		} else {
			f.lists[name] = nil // no build can load it, so it is no reason to exclude earlier ones
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// sweep deletes the slot files other than keep. Leftover files are harmless.
func (f *slotFiles) sweep(keep []string) {
	names, err := f.dir.Names()
	for _, name := range names {
		if isSlotFile(name) && !slices.Contains(keep, name) {
			err = errors.Join(err, f.dir.Remove(name))
			delete(f.lists, name)
		}
	}
	if err != nil {
		f.log.Warn("could not remove old snapshot files", "error", err)
	}
}

// sweepChunks deletes the chunks that no slot file lists. It does not consult the state, which is
// uncertain after a failed write.
func (f *slotFiles) sweepChunks() {
	names, err := f.dir.Names()
	var keep []chunks.List
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !isSlotFile(name) }) {
		list, known := f.list(name)
		if !known {
			return
		}
		keep = append(keep, list)
	}
	if err == nil {
		err = f.chunks.Retain(keep)
	}
	if err != nil {
		f.log.Warn("could not remove old snapshot chunks", "error", err)
	}
}
