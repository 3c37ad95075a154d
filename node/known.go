package node

import (
	"encoding/hex"
	"errors"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// installed is a snapshot that is being served or that a trial would revert to.
type installed struct {
	*seal.Verified
	proof  seal.SignedActivation // the activation as received
	sealed seal.Sealed           // with its payload, which the next delta needs
	// dictionary identifies the payload as the base for the next delta.
	dictionary seal.DictionaryID
}

// provisional reports whether i is being served as a trial.
func (i *installed) provisional() bool {
	return i != nil && i.Activation().Kind == seal.KindProvisional
}

// snapshot returns i's snapshot, or nil if i is nil.
func (i *installed) snapshot() *snapshot.Snapshot {
	if i == nil {
		return nil
	}
	return i.Snapshot()
}

// opener returns an Opener for the payloads that follow i, which may be nil.
func (i *installed) opener() seal.Opener {
	if i == nil {
		return seal.Opener{}
	}
	return seal.Opener{Base: i.Candidate()}
}

// slot returns the name of the file that stores i's payload.
func (i *installed) slot() string { return slotName(i.Activation()) }

// known is a payload that this process has verified.
type known struct {
	c      *seal.Candidate
	sealed seal.Sealed
}

// known returns the payloads that have already been verified.
func (a *Agent) known() []known {
	var all []known
	if h := a.held; h != nil {
		all = append(all, known{h.c, h.sealed})
	}
	for _, i := range []*installed{a.served, a.home} {
		if i != nil {
			all = append(all, known{i.Candidate(), i.sealed})
		}
	}
	return all
}

// decode reconstructs the payload of a delta-compressed response. A failure does not imply that the
// artefact itself is invalid.
func (a *Agent) decode(answer *nodeproto.Answer, with seal.DictionaryID) error {
	for _, i := range []*installed{a.served, a.home} {
		if i == nil || i.dictionary != with {
			continue
		}
		art := *answer.Artefact
		var err error
		if art.Payload, err = seal.DecodeWithID(*answer.Coding, art, i.sealed.Payload, i.dictionary, a.cfg.Keys); err != nil {
			return err
		}
		answer.Artefact = &art
		a.countDelta(answer.Coding, art.Payload)
		return nil
	}
	return errors.New("this node no longer has the base payload for the delta")
}

func (a *Agent) countDelta(delta *seal.Coding, payload []byte) {
	a.update(func(s *Status) {
		s.Codings++
		s.CodingSaved += uint64(max(0, len(payload)-len(delta.Body)))
	})
}

func hashOf(payload []byte) string {
	sum := blake3.Sum256(payload)
	return hex.EncodeToString(sum[:])
}

// envelops reports whether s has the same envelope as k. It ignores the payload.
func (k known) envelops(s seal.Sealed) bool {
	return k.sealed.Version == s.Version && k.sealed.ContentHash == s.ContentHash && k.sealed.Signature == s.Signature && k.sealed.KeyID == s.KeyID
}

// verify verifies an offer and also returns the complete sealed snapshot to write to disk. If the
// payload is already verified, it checks only the activation.
func (a *Agent) verify(o offer) (*seal.Verified, seal.Sealed, error) {
	art := *o.art
	var refused error = &seal.Refusal{Code: seal.CodeActivationInvalid, Message: "the control plane omitted the " +
		"snapshot payload, but this node has no local copy of it"}
	for _, k := range a.known() {
		if !k.envelops(art.Sealed) || !o.held && hashOf(art.Payload) != k.c.PayloadBLAKE3() {
			continue
		}
		v, err := k.c.Activate(art.Activation)
		if err != nil {
			refused = err
			if o.held {
				continue
			}
			return nil, seal.Sealed{}, err
		}
		return v, k.sealed, nil
	}
	if o.held {
		return nil, seal.Sealed{}, refused
	}
	if err := a.checkPayloadFits(art.Payload); err != nil {
		return nil, seal.Sealed{}, err
	}
	v, err := a.served.opener().Open(art, a.cfg.Keys, a.served.snapshot())
	if err != nil {
		return nil, seal.Sealed{}, err
	}
	return v, art.Sealed, a.checkSnapshotFits(v.Snapshot())
}

// reject records a refused offer so that it is not downloaded again. It does not record offers that
// may succeed on retry: those that only lacked a freshness proof, and those whose payload was
// corrupted in transit. If the offer omitted its payload, the next poll requests it.
func (a *Agent) reject(o offer, err error) {
	var r *seal.Refusal
	switch {
	case o.held:
		a.distrust = true
		return
	case errors.As(err, &r) && r.Code == codeFreshnessMissing:
		return
	}
	if act, _, err := seal.VerifyActivation(o.art.Activation, a.cfg.Keys); err == nil && act.PayloadBLAKE3 != hashOf(o.art.Payload) {
		return
	}
	a.rejected = nodeproto.Fingerprint(o.art)
}

// heldPayload returns the hash of a payload that the control plane may omit: the rollout candidate,
// the trial, or the snapshot restored after a trial. Otherwise it returns "", because control
// planes without rollout support do not recognise the parameter.
func (a *Agent) heldPayload() string {
	switch {
	case a.distrust:
	case a.held != nil:
		return a.held.c.PayloadBLAKE3()
	case a.served.provisional() || a.served != nil && a.returned:
		return a.served.Candidate().PayloadBLAKE3()
	}
	return ""
}

// trialID returns the ID of the rollout being served as a trial, or "".
func (a *Agent) trialID() string {
	if a.served.provisional() {
		return a.served.Activation().Rollout
	}
	return ""
}
