package managed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/seal"
)

const (
	// journalFile has one signed statement per line: a record, or a marked batch or spare.
	journalFile = "managed.log"
	batchMark   = "@"
	spareMark   = "+"
	maxJournal  = 4 << 30
	// journalSlack is the number of lines, beyond two per item, at which the journal is compacted.
	journalSlack = 64
)

// record is a verified record and its signed form.
type record struct {
	seal.ManagedRecord
	signed string
	// spare is the journal line of an older version that a restored database still has. Only that
	// version is signed again in a key rotation, so the node needs it once the old key is removed.
	spare string
}

func (r *record) compare(o record) int {
	return cmp.Or(cmp.Compare(r.Epoch, o.Epoch), cmp.Compare(r.Sequence, o.Sequence))
}

// replica is a node's copy of the records, in the sink and on disk.
type replica struct {
	cfg      *FollowerConfig
	items    map[Key]record    // without their values, which the sink holds
	unusable map[Key]time.Time // expiry of the records that the sink rejected
	// unloaded holds the stored records that the sink rejected. They stay in the journal until they
	// are replaced, so that a start with the wrong identity does not delete certificates.
	unloaded []record
	position Position

	journal durable.Lines
	lines   int
	// checkpoint is the journal line from which a restarted node continues. It does not move past an
	// unusable record, so that a node that is given the missing identity fetches the record again.
	checkpoint string
	// compact makes the next write replace the whole journal instead of appending. It is set when
	// the journal is too long, may lack records, or may have lines that fail verification.
	compact bool
}

func newReplica(cfg *FollowerConfig) *replica {
	return &replica{
		cfg: cfg, items: map[Key]record{}, unusable: map[Key]time.Time{},
		journal: durable.Lines{Path: filepath.Join(cfg.Dir.Path(), journalFile), Whole: func([]byte) bool { return false }},
	}
}

// load installs the valid records of the journal, and reports whether they are complete. After any
// damage, the position stays zero so that all records are fetched again.
func (r *replica) load(platform string) (complete bool) {
	data, err := r.cfg.Dir.Read(journalFile, maxJournal)
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}
	var signed []string
	var last batch
	spares := map[string]bool{}
	for line := range strings.Lines(string(data)) {
		if !strings.HasSuffix(line, "\n") {
			break // an interrupted append
		}
		r.lines++
		if text, isBatch := strings.CutPrefix(strings.TrimSpace(line), batchMark); isBatch {
			last.signed = text
		} else {
			text, isSpare := strings.CutPrefix(text, spareMark)
			if isSpare {
				spares[text+"\n"] = true
			}
			signed = append(signed, text)
		}
	}
	records, failures := verifyRecords(signed, r.cfg.Keys, platform)
	r.install(records)
	for _, rec := range records {
		if _, rejected := r.unusable[KeyOf(&rec.ManagedRecord)]; rejected && !spares[rec.signed] {
			r.unloaded = append(r.unloaded, rec)
		}
	}
	r.keepSpares(slices.DeleteFunc(records, func(rec record) bool { return !spares[rec.signed] }))
	if err == nil && last.signed != "" {
		last.ManagedBatch, last.keyID, err = seal.VerifyManagedBatch(last.signed, r.cfg.Keys)
	}
	if err = cmp.Or(append(failures, err)...); err != nil {
		r.cfg.Logger.Error("some stored certificates cannot be verified; downloading them again", "file", r.journal.Path, "error", err)
	}
	if err != nil || last.Platform != platform || len(r.unusable) > 0 {
		r.compact = true
		return false
	}
	r.position, r.checkpoint = last.end(), batchMark+last.signed+"\n"
	return !last.More
}

// apply installs b and stores it. The records are served even if the disk fails.
func (r *replica) apply(ctx context.Context, b batch) error {
	moved := r.position != b.end()
	r.compact = r.compact || r.position.KeyID != "" && r.position.KeyID != b.keyID
	r.position = b.end()
	lines := append(r.install(b.records), r.keepSpares(b.records)...)
	r.expire(b.IssuedAt)
	if moved && len(r.unusable) == 0 {
		r.checkpoint = batchMark + b.signed + "\n"
		lines = append(lines, r.checkpoint)
	}
	r.lines += len(lines)
	var err error
	switch r.compact = r.compact || r.lines > 2*len(r.items)+journalSlack; {
	case r.compact && b.More:
		return nil // rewrite once, after the last batch
	case r.compact:
		var all []byte
		for _, item := range r.items {
			all = append(append(all, item.signed...), item.spare...)
		}
		for _, rec := range r.unloaded {
			if _, rejected := r.unusable[KeyOf(&rec.ManagedRecord)]; rejected {
				all = append(all, rec.signed...)
			}
		}
		r.lines, err = len(r.items)+1, r.cfg.Dir.Write(journalFile, all, []byte(r.checkpoint))
	case len(lines) > 0:
		_, err = r.journal.Append(ctx, []byte(strings.Join(lines, "")))
	}
	if r.compact = err != nil; r.compact {
		return fmt.Errorf("store managed state: %w", err)
	}
	return nil
}

// install passes the newest version of each item to the sink, and returns the lines to store.
func (r *replica) install(records []record) (lines []string) {
	newest := map[Key]record{}
	for _, rec := range records {
		if k := KeyOf(&rec.ManagedRecord); rec.compare(r.items[k]) >= 0 && rec.compare(newest[k]) >= 0 {
			newest[k] = rec
		}
	}
	keys := slices.Collect(maps.Keys(newest))
	errs := inParallel(len(keys), func(i int) error {
		if rec := newest[keys[i]]; rec.compare(r.items[keys[i]]) > 0 {
			return r.cfg.Sink.Put(keys[i], rec.Value)
		}
		return nil // the same version, perhaps with a new signature
	})
	for i, k := range keys {
		rec := newest[k]
		if errs[i] != nil {
			r.cfg.Logger.Error("cannot load managed state; keeping the previous value", "kind", k.Kind, "name", k.Name, "error", errs[i])
			r.unusable[k] = rec.Expires
			continue
		}
		delete(r.unusable, k)
		r.cfg.Sink.Installed(k, strings.TrimSuffix(rec.signed, "\n"))
		rec.Value = nil
		r.items[k], lines = rec, append(lines, rec.signed)
	}
	return lines
}

// keepSpares retains the records that are older than their item, and returns the lines to store.
func (r *replica) keepSpares(records []record) (lines []string) {
	for _, rec := range records {
		k := KeyOf(&rec.ManagedRecord)
		if item := r.items[k]; rec.compare(item) < 0 {
			item.spare = spareMark + rec.signed
			r.items[k], lines = item, append(lines, item.spare)
		}
	}
	return lines
}

// expire removes expired records. The caller passes the control plane's time, so that a wrong clock
// on the node cannot remove valid records.
func (r *replica) expire(now time.Time) {
	maps.DeleteFunc(r.unusable, func(_ Key, expires time.Time) bool { return now.After(expires) })
	maps.DeleteFunc(r.items, func(k Key, item record) bool { return now.After(item.Expires) && r.cfg.Sink.Put(k, nil) == nil })
}

// servedChallenges returns the sequence numbers of the newest challenges that the node serves.
func (r *replica) servedChallenges() (served []uint64) {
	for k, item := range r.items {
		if k.Kind == KindChallenge && r.cfg.Sink.ServesChallenge(k) {
			served = append(served, item.Sequence)
		}
	}
	slices.Sort(served)
	return served[max(0, len(served)-MaxBatch):]
}

// verifyRecords returns the valid records in order, and an error for each of the others.
func verifyRecords(signed []string, keys seal.TrustedKeys, platform string) (valid []record, failures []error) {
	all := make([]seal.ManagedRecord, len(signed))
	errs := inParallel(len(signed), func(i int) (err error) {
		if all[i], err = seal.VerifyManagedRecord(signed[i], keys); err == nil && all[i].Platform != platform {
			return refuse("the record of %s belongs to platform %s", all[i].Name, all[i].Platform)
		}
		return err
	})
	for i, err := range errs {
		if err != nil {
			failures = append(failures, err)
		} else {
			valid = append(valid, record{ManagedRecord: all[i], signed: signed[i] + "\n"})
		}
	}
	return valid, failures
}

func inParallel(n int, f func(i int) error) []error {
	errs, workers := make([]error, n), min(n, runtime.GOMAXPROCS(0))
	var wg sync.WaitGroup
	for first := range workers {
		wg.Go(func() {
			for i := first; i < n; i += workers {
				errs[i] = f(i)
			}
		})
	}
	wg.Wait()
	return errs
}
