package store

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// The content of a change is JSON. Its large function modules are cut out and stored once, because
// one apply can repeat a module for many zones, and publishing writes the content again.
const (
	moduleStart = `\"module\":\"` // an object's JSON is a string in the content
	leastModule = 16 << 10
	// contentSize is the SQL expression for the size of a change's content with its modules.
	contentSize = `octet_length(content) + module_bytes`
)

// storedContent holds the columns content, modules and module_bytes of edge.change.
type storedContent struct {
	text        string
	modules     []modulePlace
	moduleBytes int64
}

// modulePlace is the offset in storedContent.text at which a module belongs.
type modulePlace struct {
	Offset int    `json:"offset"`
	Hash   string `json:"hash"`
}

// putContent stores the modules of c that the database lacks, and returns the rest of its content.
func (q querier) putContent(ctx context.Context, c *change.Change, state change.State, now time.Time) (storedContent, error) {
	text, err := encodeContent(c.Content)
	if err != nil {
		return storedContent{}, err
	}
	// No ceiling has limited these operations yet, so they must go when the change fails.
	if inVersion := state == change.OnTrial || state == change.Published; c.Kind == change.KindOps && !inVersion {
		return storedContent{text: text}, nil
	}
	stored, modules := cutModules(text)
	for _, hash := range slices.Sorted(maps.Keys(modules)) {
		// The update also locks the row against deleteUnusedModules.
		n, err := q.exec(ctx, `UPDATE edge.change_module SET used_at = $1 WHERE hash = $2`, timeArg(now), hash)
		if err == nil && n == 0 {
			err = q.insertAll(bulk(ctx), `edge.change_module (hash, used_at, module)`, [][]any{{hash, timeArg(now), modules[hash]}})
		}
		if err != nil {
			return storedContent{}, err
		}
	}
	return stored, nil
}

// encodeContent returns the JSON of c, which may be nil. It can take many megabytes, so the buffer is
// sized first: growing it would leave several times as much garbage.
func encodeContent(c *change.Content) (string, error) {
	const perEdit = 200
	size := 0
	for _, z := range model.Given(c, change.Content{}).Zones {
		for _, e := range z.Edits {
			for _, body := range []string{e.Before.Body, e.After.Body} {
				size += len(body) + strings.Count(body, `"`)
			}
		}
		size += len(z.Edits) * perEdit
	}
	var text strings.Builder
	text.Grow(size)
	err := json.MarshalWrite(&text, c, json.Deterministic(true))
	return text.String(), err
}

// cutModules returns text without its large modules, and those modules by hash.
func cutModules(text string) (stored storedContent, modules map[string]string) {
	modules = map[string]string{}
	var parts []string
	offset, searched := 0, 0
	for {
		_, after, found := strings.Cut(text[searched:], moduleStart)
		size := strings.IndexAny(after, `\"`)
		if !found || size < 0 {
			stored.text = strings.Join(append(parts, text), "")
			return stored, modules
		}
		if searched = len(text) - len(after); size < leastModule {
			continue
		}
		hash := fmt.Sprintf("%x", blake3.Sum256([]byte(after[:size])))
		modules[hash] = after[:size]
		parts, offset = append(parts, text[:searched]), offset+searched
		stored.modules = append(stored.modules, modulePlace{Offset: offset, Hash: hash})
		stored.moduleBytes += int64(size)
		text, searched = after[size:], 0
	}
}

// loadContent sets the content of the changes. That of a deleted change is empty.
func (q querier) loadContent(ctx context.Context, changes []*change.Change) error {
	stored := map[string]storedContent{}
	modules := map[string]string{}
	err := q.eachIn(bulk(ctx), func(rows *sql.Rows) error {
		var id string
		var s storedContent
		err := rows.Scan(&id, &s.text, jsonColumn{&s.modules})
		stored[id] = s
		for _, m := range s.modules {
			modules[m.Hash] = ""
		}
		return err
	}, `SELECT id, content, modules FROM edge.change WHERE id IN (?)`, changeIDs(changes))
	if err != nil {
		return err
	}
	err = q.eachIn(bulk(ctx), func(rows *sql.Rows) error {
		var hash, module string
		err := rows.Scan(&hash, &module)
		modules[hash] = module
		return err
	}, `SELECT hash, module FROM edge.change_module WHERE hash IN (?)`, textArgs(slices.Collect(maps.Keys(modules))))
	if err != nil {
		return err
	}
	for _, c := range changes {
		c.Content = new(change.Content)
		if s, ok := stored[c.ID]; ok {
			if err := s.decode(modules, c.Content); err != nil {
				return fmt.Errorf("change %s: %w", c.ID, err)
			}
		}
	}
	return nil
}

// decode puts the modules back in their places, and decodes the result.
func (s storedContent) decode(modules map[string]string, to *change.Content) error {
	var parts []io.Reader
	done := 0
	for _, m := range s.modules {
		if modules[m.Hash] == "" || m.Offset < done || m.Offset > len(s.text) {
			return fmt.Errorf("its module %.16s is missing or misplaced; cancel the change and send it again", m.Hash)
		}
		parts = append(parts, strings.NewReader(s.text[done:m.Offset]), strings.NewReader(modules[m.Hash]))
		done = m.Offset
	}
	parts = append(parts, strings.NewReader(s.text[done:]))
	return json.UnmarshalRead(io.MultiReader(parts...), to)
}

// deleteUnusedModules deletes up to limit modules that no change has, and that none has had since before.
func (q querier) deleteUnusedModules(ctx context.Context, before time.Time, limit int64) (int64, error) {
	return q.exec(bulk(ctx), `
		DELETE FROM edge.change_module WHERE used_at < $1 AND hash IN (
			SELECT hash FROM edge.change_module m WHERE used_at < $1
			AND NOT EXISTS (SELECT 1 FROM edge.change WHERE module_bytes > 0 AND modules LIKE '%' || m.hash || '%') LIMIT $2)`,
		timeArg(before), limit)
}
