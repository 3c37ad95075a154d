package barrier

import (
	"context"
	"crypto/sha256"
	"fmt"
)

// HostDefaults implements every method of [Host] except Prepare. Embed it in a host and override
// what you need. It also serves as the Host of a [Proposer].
type HostDefaults struct{}

// Digest returns "sha256:" followed by the artefact's SHA-256 hash in hexadecimal.
func (HostDefaults) Digest(artefact []byte) (Digest, error) {
	return Digest(fmt.Sprintf("sha256:%x", sha256.Sum256(artefact))), nil
}

// Classify accepts every change.
func (HostDefaults) Classify(context.Context, Pointer, []byte) (Class, error) {
	return Class{Name: "live-safe"}, nil
}

// Converged always reports a healthy host. A confirm window then catches only members that fail
// to swap, crash or lose the store. Override it to check that the change works.
func (HostDefaults) Converged(context.Context) (Health, error) {
	return Health{Converged: true, Detail: "no health check"}, nil
}

// SwapFunc adapts a function to [Prepared], for a change that has no resources to release.
type SwapFunc func(ctx context.Context) error

// Swap calls f.
func (f SwapFunc) Swap(ctx context.Context) error { return f(ctx) }

// BuildDigest returns "", so members do not compare what they built.
func (SwapFunc) BuildDigest() string { return "" }

// Discard does nothing.
func (SwapFunc) Discard() {}
