package seal

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// Header names of the node protocol.
const (
	HeaderVersion    = "x-guardyn-config-version"
	HeaderHash       = "x-guardyn-config-hash"
	HeaderSignature  = "x-guardyn-config-signature"
	HeaderKeyID      = "x-guardyn-config-key-id"
	HeaderActivation = "x-guardyn-config-activation"
	HeaderGeneration = "x-guardyn-config-generation"
	HeaderFreshness  = "x-guardyn-config-freshness"
	// HeaderCoding carries a Coding's signature.
	HeaderCoding = "x-guardyn-config-coding-signature"
)

// WriteHeader sets the headers in h that carry the artefact's envelope: its version, content hash,
// signature, key ID and activation.
func WriteHeader(h http.Header, a Artefact) {
	h.Set(HeaderVersion, strconv.FormatUint(a.Version, 10))
	h.Set(HeaderHash, a.ContentHash)
	h.Set(HeaderSignature, a.Signature)
	h.Set(HeaderKeyID, string(a.KeyID))
	h.Set(HeaderActivation, string(a.Activation))
}

// ReadHeader parses the headers set by WriteHeader. The result has no payload and is untrusted
// until Open succeeds.
//
// Any error is a *Refusal. Its code is unsigned if the signature is missing or empty, and
// envelope_mismatch for other missing, repeated or malformed headers.
func ReadHeader(h http.Header) (Artefact, error) {
	var a Artefact
	signature, err := single(h, HeaderSignature)
	if err != nil {
		return Artefact{}, err
	}
	if strings.TrimSpace(signature) == "" {
		return Artefact{}, errUnsigned()
	}
	a.Signature = signature
	values := map[string]string{}
	for _, name := range []string{HeaderVersion, HeaderHash, HeaderKeyID, HeaderActivation} {
		v, err := single(h, name)
		if err != nil {
			return Artefact{}, err
		}
		if v == "" {
			return Artefact{}, refuse(CodeEnvelopeMismatch, "the header %s is missing", name)
		}
		values[name] = v
	}
	version := values[HeaderVersion]
	a.Version, err = strconv.ParseUint(version, 10, 64)
	if err != nil || a.Version == 0 || a.Version > maxInteger || strconv.FormatUint(a.Version, 10) != version {
		return Artefact{}, refuse(CodeEnvelopeMismatch, "the header %s is not a valid version number: %s",
			HeaderVersion, safetext.Quote(version))
	}
	a.ContentHash = values[HeaderHash]
	if !lowerHex(a.ContentHash, 64) {
		return Artefact{}, refuse(CodeEnvelopeMismatch, "the header %s is not 64 lower-case hex digits", HeaderHash)
	}
	a.KeyID = KeyID(values[HeaderKeyID])
	a.Activation = SignedActivation(values[HeaderActivation])
	return a, nil
}

func single(h http.Header, name string) (string, error) {
	v := h.Values(name)
	if len(v) > 1 {
		return "", refuse(CodeEnvelopeMismatch, "the header %s appears %d times", name, len(v))
	}
	if len(v) == 0 {
		return "", nil
	}
	return v[0], nil
}
