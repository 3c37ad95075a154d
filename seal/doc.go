// Package seal signs and verifies configuration snapshots with Ed25519 keys. Seal compresses and
// signs a snapshot, Activate signs the statement that makes it live, and Open checks both and
// returns a Verified snapshot.
//
// The formats are specified in docs/spec/snapshot.md, in enough detail to implement them in another
// language.
package seal
