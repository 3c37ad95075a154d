package node

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/internal/durable"
	"github.com/guardyn-edge/guardyn/internal/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

const (
	slotPrefix      = "slot-"      // final activation; bootable
	trialPrefix     = "trial-"     // provisional activation
	candidatePrefix = "candidate-" // no activation yet

	maxEnvelope = 64 << 10
)

// slotName returns the file name for an activation. Names cannot collide because each generation
// has exactly one snapshot.
func slotName(a seal.Activation) string {
	prefix := slotPrefix
	if a.Kind == seal.KindProvisional {
		prefix = trialPrefix
	}
	return fmt.Sprintf("%s%d-%d", prefix, a.Epoch, a.Generation)
}

// candidateName returns the file name for a rollout candidate.
func candidateName(generation uint64) string { return fmt.Sprintf("%s%d", candidatePrefix, generation) }

// generationOf returns the generation suffix of a file name.
func generationOf(name string) string { return name[strings.LastIndexByte(name, '-')+1:] }

// envelope is the first line of a slot file; the payload follows its newline.
type envelope struct {
	Version     uint64                `json:"version"`
	ContentHash string                `json:"content_hash"`
	Signature   string                `json:"signature"`
	KeyID       seal.KeyID            `json:"key_id"`
	Activation  seal.SignedActivation `json:"activation"`
	Payload     string                `json:"payload_blake3"`
	Margin      int                   `json:"margin,omitzero"` // candidates only
}

// head encodes the first line of a file.
func (e envelope) head() ([]byte, error) {
	head, err := json.Marshal(e)
	return append(head, '\n'), err
}

func writeSlot(d *durable.Dir, name string, a seal.Artefact, payload string) error {
	head, err := envelope{a.Version, a.ContentHash, a.Signature, a.KeyID, a.Activation, payload, 0}.head()
	if err != nil {
		return fmt.Errorf("slot %s: %w", name, err)
	}
	return d.Write(name, head, a.Payload)
}

func readSlot(d *durable.Dir, name string) (seal.Artefact, error) {
	raw, err := d.Read(name, seal.MaxPayload+maxEnvelope)
	if err != nil {
		return seal.Artefact{}, fmt.Errorf("slot %s: %w", name, err)
	}
	a, _, err := decodeSlot(raw)
	if err != nil {
		return seal.Artefact{}, fmt.Errorf("slot %s: %w", name, err)
	}
	return a, nil
}

// decodeSlot parses a slot file. The returned payload aliases raw.
func decodeSlot(raw []byte) (_ seal.Artefact, margin int, _ error) {
	head, payload, ok := bytes.Cut(raw, []byte{'\n'})
	var e envelope
	if !ok || json.Unmarshal(head, &e, json.RejectUnknownMembers(true)) != nil {
		return seal.Artefact{}, 0, errors.New("the stored snapshot file's header line is corrupt")
	}
	return seal.Artefact{Sealed: seal.Sealed{
		Payload: payload, PayloadBLAKE3: e.Payload, Version: e.Version,
		ContentHash: e.ContentHash, Signature: e.Signature, KeyID: e.KeyID,
	}, Activation: e.Activation}, e.Margin, nil
}

// encodeCandidate encodes a candidate in the slot file format, which is also the form passed to the
// barrier member.
func encodeCandidate(c nodeproto.Candidate) ([]byte, error) {
	head, err := envelope{c.Version, c.ContentHash, c.Signature, c.KeyID, "", c.PayloadBLAKE3, c.Margin}.head()
	if err != nil {
		return nil, err
	}
	return append(head, c.Payload...), nil
}

// sweepSlots deletes slot files that s no longer refers to. Leftover files are harmless.
func sweepSlots(d *durable.Dir, s state) error {
	names, err := d.Names()
	if err != nil {
		return err
	}
	for _, n := range names {
		switch {
		case !strings.HasPrefix(n, slotPrefix) && !strings.HasPrefix(n, trialPrefix) && !strings.HasPrefix(n, candidatePrefix):
		case n != s.Current && n != s.Previous && n != s.Trial && n != s.Candidate:
			err = errors.Join(err, d.Remove(n))
		}
	}
	return err
}
