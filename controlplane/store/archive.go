package store

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
)

type archiveStore struct{ db *DB }

func (s archiveStore) State(ctx context.Context) (archive.State, error) {
	return s.db.single().archiveState(ctx)
}

func (q querier) archiveState(ctx context.Context) (st archive.State, err error) {
	err = q.row(ctx, `
		SELECT p.id, p.lost_activation, coalesce(c.activation, ''), coalesce(a.epoch, 0), coalesce(a.generation, 0),
			coalesce((SELECT signed FROM edge.lost_version l WHERE l.dropped_in > coalesce(a.epoch, 0)
				ORDER BY l.epoch DESC, l.generation DESC, l.seen_at LIMIT 1), '')
		FROM edge.platform p LEFT JOIN edge.served_copy c ON c.one = p.one
		LEFT JOIN (SELECT epoch, generation FROM edge.activation ORDER BY epoch DESC, generation DESC LIMIT 1) a ON true`).
		Scan(&st.Platform, &st.Lost, &st.Copy, &st.Live.Epoch, &st.Live.Generation, &st.Undecided)
	return st, during("read the state of the served version", err)
}

func (s archiveStore) Copy(ctx context.Context) (a seal.Artefact, err error) {
	err = s.db.single().row(bulk(ctx), `SELECT version, content_hash, key_id, payload_blake3, signature, activation, payload FROM edge.served_copy`).
		Scan(&a.Version, &a.ContentHash, &a.KeyID, &a.PayloadBLAKE3, &a.Signature, &a.Activation, &a.Payload)
	if errors.Is(err, sql.ErrNoRows) {
		return a, nil
	}
	return a, during("read the copy of the served version", err)
}

func (s archiveStore) PutCopy(ctx context.Context, at archive.Position, a seal.Artefact) error {
	return during("store a copy of the served version", s.db.write(ctx, func(q querier) error {
		if err := q.lockPlatform(ctx); err != nil {
			return err
		}
		if st, err := q.archiveState(ctx); err != nil || (at.Before(st.Live) && a.Activation != st.Undecided) {
			return err
		}
		if err := q.deleteCopy(ctx, at); err != nil {
			return err
		}
		err := q.insertAll(bulk(ctx), `edge.served_copy (one, epoch, generation, version, content_hash, key_id, payload_blake3, signature, activation, payload)`,
			[][]any{{1, int64(at.Epoch), int64(at.Generation), int64(a.Version), a.ContentHash, string(a.KeyID), a.PayloadBLAKE3, a.Signature, string(a.Activation), a.Payload}})
		if err == nil {
			_, err = q.exec(ctx, q.dialect.advanceVersion(), int64(a.Version))
		}
		return err
	}))
}

// deleteCopy deletes the copy of the served version, unless it is newer than at.
func (q querier) deleteCopy(ctx context.Context, at archive.Position) error {
	_, err := q.exec(bulk(ctx), `DELETE FROM edge.served_copy WHERE epoch < $1 OR epoch = $1 AND generation <= $2`, int64(at.Epoch), int64(at.Generation))
	return err
}

func (s archiveStore) Repair(ctx context.Context, sealed seal.Sealed, intact uint64) (repaired bool, err error) {
	var root, trusted []byte
	err = s.db.single().row(ctx, `SELECT chunks, (SELECT chunks FROM edge.snapshot WHERE version = $3) FROM edge.snapshot WHERE version = $1 AND key_id = $2`,
		int64(sealed.Version), string(sealed.KeyID), int64(intact)).Scan(&root, &trusted)
	if err != nil {
		return false, during(fmt.Sprint("check version ", sealed.Version), missing(err))
	}
	var rest []byte
	for index := range slices.Chunk(root, hashSize) {
		if !bytes.Contains(trusted, index) {
			rest = append(rest, index...)
		}
	}
	if _, err := s.db.single().readPayload(ctx, rest); !errors.Is(err, archive.ErrDamaged) {
		return false, err
	}
	err = s.db.write(ctx, func(q querier) error {
		err := q.lockPlatform(ctx)
		if err == nil {
			_, err = q.putPayload(ctx, sealed.Payload)
		}
		if err == nil {
			_, err = q.exec(ctx, `UPDATE edge.snapshot SET written = `+nextWritten+` WHERE version = $1`, int64(sealed.Version))
		}
		return err
	})
	return err == nil, during(fmt.Sprint("repair version ", sealed.Version), err)
}

// maxSignedBytes limits the payloads that Verify assembles. Older versions share most of their
// chunks with them, so assembling all would take far longer than reading the database.
const maxSignedBytes = 1 << 30

func (s archiveStore) Verify(ctx context.Context, signed func(seal.Sealed) bool) (report archive.Report, err error) {
	err = s.db.read(ctx, func(q querier) error {
		sizes, err := q.intactIndexes(bulk(ctx))
		if err != nil {
			return err
		}
		var whole []archive.DamageError // versions to assemble
		budget := int64(maxSignedBytes)
		err = q.each(bulk(ctx), func(r *sql.Rows) error {
			var d archive.DamageError
			var root []byte
			var want, size int64
			if err := r.Scan(&d.Version, &d.Live, &want, &size, &root); err != nil {
				return err
			}
			for index := range slices.Chunk(root, hashSize) {
				size += sizes[string(index)]
			}
			switch report.Versions++; {
			case size != want:
				d.Cause = "a chunk of its payload is missing or changed"
				report.Damaged = append(report.Damaged, &d)
			case budget > 0 || d.Live:
				whole, budget = append(whole, d), budget-size
			}
			return nil
		}, `SELECT version, activated_at IS NOT NULL, bytes, length(payload), chunks FROM edge.snapshot WHERE pruned_at IS NULL ORDER BY version DESC`)
		if err != nil {
			return err
		}
		for _, d := range whole {
			sealed, err := q.sealed(ctx, d.Version)
			switch report.Signatures++; {
			case err != nil && !errors.Is(err, archive.ErrDamaged):
				return err
			case err != nil || fmt.Sprintf("%x", blake3.Sum256(sealed.Payload)) != sealed.PayloadBLAKE3:
				d.Cause = "its payload does not match its hash"
			case signed != nil && !signed(sealed):
				d.Cause = "its signature does not verify"
			default:
				continue
			}
			report.Damaged = append(report.Damaged, &d)
		}
		return nil
	})
	slices.SortFunc(report.Damaged, func(a, b *archive.DamageError) int { return int(int64(b.Version) - int64(a.Version)) })
	return report, during("verify the history", err)
}

// intactIndexes reads every chunk once. It returns the intact payload bytes under each intact index.
func (q querier) intactIndexes(ctx context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	for _, kind := range []byte{dataChunk, indexChunk} {
		err := q.each(ctx, func(r *sql.Rows) error {
			var hash, data sql.RawBytes
			if err := r.Scan(&hash, &data); err != nil || !bytes.Equal(hash, chunkHash(kind, data)) {
				return err
			}
			size := int64(len(data))
			if kind == indexChunk {
				size = 0
				for child := range slices.Chunk(data, hashSize) {
					size += sizes[string(child)]
				}
			}
			sizes[string(hash)] = size
			return nil
		}, `SELECT hash, data FROM edge.chunk WHERE substr(hash, 32, 1) = $1`, []byte{kind})
		if err != nil {
			return nil, err
		}
	}
	return sizes, nil
}

// sealed returns the signed payload of a version. It returns a *archive.DamageError if a chunk is
// damaged.
func (q querier) sealed(ctx context.Context, version uint64) (s seal.Sealed, err error) {
	var root []byte
	var live bool
	err = q.row(bulk(ctx), `
		SELECT version, content_hash, key_id, payload_blake3, signature, payload, chunks, activated_at IS NOT NULL
		FROM edge.snapshot WHERE version = $1 AND pruned_at IS NULL`, int64(version)).
		Scan(&s.Version, &s.ContentHash, &s.KeyID, &s.PayloadBLAKE3, &s.Signature, &s.Payload, &root, &live)
	if errors.Is(err, sql.ErrNoRows) {
		return s, model.ErrNotFound
	}
	if err == nil && len(s.Payload) == 0 {
		s.Payload, err = q.readPayload(ctx, root)
	}
	if damage, ok := errors.AsType[*archive.DamageError](err); ok {
		damage.Version, damage.Live = version, live
	}
	return s, err
}
