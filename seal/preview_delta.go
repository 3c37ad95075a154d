package seal

import (
	"encoding/base64"
	"errors"
	"fmt"
	"sort"
	"strings"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// A preview delta is a transfer form of a signed preview: previewDeltaMark, a signed statement, a
// newline and a zstd frame in base64. Its dictionary is the live content of the zones that change.
const (
	previewDeltaMark   = "delta " // no statement contains a space
	previewDeltaPrefix = "guardyn-preview-delta-v1\n"
	// leastPreviewGain is the saving in bytes that is worth a second request from a node that has
	// other content of the zones.
	leastPreviewGain = 4 << 10
)

type previewDeltaStatement struct {
	Base       uint64    `json:"base_version"`
	Zones      []zone.ID `json:"zones"`
	Dictionary string    `json:"dictionary_blake3"`
	Frame      string    `json:"frame_blake3"`
	Size       int64     `json:"size"`
}

// CompressPreview returns the result of SignPreview as a delta against base, or unchanged if that
// would save little. changed is the Changed field of the preview.
func CompressPreview(k SigningKey, signed string, changed, base *snapshot.Snapshot) (string, error) {
	if len(signed) <= leastPreviewGain {
		return signed, nil
	}
	s := previewDeltaStatement{Base: base.Meta().Version, Size: int64(len(signed))}
	for z := range changed.Zones() {
		if base.Zone(z.ID) != nil {
			s.Zones = append(s.Zones, z.ID)
		}
	}
	dictionary := previewDictionary(base, s.Zones, len(signed))
	source := append(dictionary, signed...)
	frame := appendFrame(nil, source[len(dictionary):], source, len(dictionary))
	s.Dictionary, s.Frame = payloadHash(dictionary), payloadHash(frame)
	statement, err := signStatement(k, previewDeltaPrefix, &s)
	if err != nil {
		return "", fmt.Errorf("sign the preview's delta: %w", err)
	}
	if len(statement)+base64.StdEncoding.EncodedLen(len(frame))+leastPreviewGain > len(signed) {
		return signed, nil
	}
	return previewDeltaMark + statement + "\n" + base64.StdEncoding.EncodeToString(frame), nil
}

// ExpandPreview reverses CompressPreview. The caller must still call OpenPreview. open is called only
// for a delta that a trusted key has signed. It may return another version than the given one, which
// works if the changing zones are the same in both.
func ExpandPreview(text string, t TrustedKeys, open func(version uint64) (*snapshot.Snapshot, error)) (string, error) {
	delta, isDelta := strings.CutPrefix(text, previewDeltaMark)
	if !isDelta {
		return text, nil
	}
	signed, err := expandPreview(delta, t, open)
	if err != nil {
		return "", fmt.Errorf("decoding the preview's delta: %w", err)
	}
	return string(signed), nil
}

func expandPreview(delta string, t TrustedKeys, open func(uint64) (*snapshot.Snapshot, error)) ([]byte, error) {
	statement, encoded, _ := strings.Cut(delta, "\n")
	var s previewDeltaStatement
	if _, err := openStatementOf(MaxPreview, statement, previewDeltaPrefix, t.keys, &s); err != nil {
		return nil, err
	}
	frame, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || payloadHash(frame) != s.Frame {
		return nil, errors.New("its frame does not match the signed hash")
	}
	base, err := open(s.Base)
	if err != nil {
		return nil, err
	}
	dictionary := previewDictionary(base, s.Zones, 0)
	if payloadHash(dictionary) != s.Dictionary {
		return nil, fmt.Errorf("its zones differ between versions %d and %d", s.Base, base.Meta().Version)
	}
	return undo(frame, dictionary, s.Size, MaxPreview)
}

// previewDictionary returns a newline, so that it is never empty, and the canonical bytes of those
// zones that base has. The result has the given spare capacity.
func previewDictionary(base *snapshot.Snapshot, ids []zone.ID, spare int) []byte {
	texts, size := []string{"\n"}, 1
	for _, id := range ids {
		i, found := sort.Find(base.Len(), func(i int) int { return strings.Compare(string(id), string(base.Member(i).ID)) })
		if found {
			texts = append(texts, base.Canonical(i))
			size += len(base.Canonical(i))
		}
	}
	dictionary := make([]byte, 0, size+spare)
	for _, text := range texts {
		dictionary = append(dictionary, text...)
	}
	return dictionary
}
