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
	// infos caches what open has found. A corrupt or missing file has no list and no proof.
	infos map[string]*slotInfo
}

// slotInfo describes a slot file.
type slotInfo struct {
	list     chunks.List // nil for a whole file
	bytes    int64       // without its chunks
	proof    seal.SignedActivation
	verified *seal.Activation // nil until proof has been verified
}

func newSlotFiles(dir *durable.Dir, log *slog.Logger) *slotFiles {
	return &slotFiles{dir: dir, log: log, chunks: chunks.New(dir, log), infos: map[string]*slotInfo{}}
}

// write stores a file durably, after the chunks that it lists.
func (f *slotFiles) write(name string, e envelope, payload []byte) (err error) {
	defer f.sweepChunks() // also after a failure, to return the space of a full disk
	var list chunks.List
	body := payload
	if e.Chunked = len(payload) > maxWhole; e.Chunked {
		if list, err = f.chunks.Put(payload); err != nil {
			return fmt.Errorf("slot %s: %w", name, err)
		}
		body = list
	}
	head, err := e.head()
	if err != nil {
		return fmt.Errorf("slot %s: %w", name, err)
	}
	delete(f.infos, name) // a failed write may leave either version
	if err = f.dir.Write(name, head, body); err == nil {
		f.infos[name] = &slotInfo{list: list, bytes: int64(len(head) + len(body)), proof: e.Activation}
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
		f.infos[name] = &slotInfo{list: body, bytes: int64(len(raw)), proof: e.Activation}
	case err == nil, errors.Is(err, errCorruptSlot), errors.Is(err, fs.ErrNotExist):
		f.infos[name] = &slotInfo{bytes: int64(len(raw)), proof: e.Activation}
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

// info describes a file, or returns nil if it cannot be read now.
func (f *slotFiles) info(name string) *slotInfo {
	if f.infos[name] == nil {
		_, _, _ = f.open(name) // fills f.infos if it can
	}
	return f.infos[name]
}

// activation returns a file's activation, unless it is damaged or its key is not trusted. keys must be
// the same in every call.
func (f *slotFiles) activation(name string, keys seal.TrustedKeys) (seal.Activation, bool) {
	info := f.info(name)
	if info == nil {
		return seal.Activation{}, false
	}
	if info.verified == nil {
		act, _, err := seal.VerifyActivation(info.proof, keys)
		if err != nil || slotName(act) != name {
			return seal.Activation{}, false
		}
		info.verified = &act
	}
	return *info.verified, true
}

// bytesBeyond returns the space that the extra files and their chunks add to the required ones.
func (f *slotFiles) bytesBeyond(required, extra []string) (total int64) {
	lists := make(map[string]chunks.List, len(extra))
	for _, name := range slices.Concat(required, extra) {
		info := f.info(name)
		if info == nil {
			continue
		}
		lists[name] = info.list
		if !slices.Contains(required, name) {
			total += info.bytes
		}
	}
	f.chunks.Use(lists)
	return total + f.chunks.BytesBeyond(required)
}

// sweep deletes the slot files other than keep, which it sorts. Leftover files are harmless.
func (f *slotFiles) sweep(keep []string) {
	slices.Sort(keep)
	names, err := f.dir.Names()
	for _, name := range names {
		if _, kept := slices.BinarySearch(keep, name); isSlotFile(name) && !kept {
			err = errors.Join(err, f.dir.Remove(name))
			delete(f.infos, name)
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
	keep := map[string]chunks.List{}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !isSlotFile(name) }) {
		info := f.info(name)
		if info == nil {
			return
		}
		keep[name] = info.list
	}
	if err == nil {
		err = f.chunks.Retain(keep)
	}
	if err != nil {
		f.log.Warn("could not remove old snapshot chunks", "error", err)
	}
}
