// Package snapshot builds, encodes, parses and compares snapshots. A snapshot is the immutable
// configuration of all zones, encoded as canonical JSON and identified by a content hash. Build
// validates zones and reports all problems together, Parse decodes a document strictly, and Diff
// computes a plan.
//
// The format is specified in docs/spec/snapshot.md, in enough detail to implement it in another
// language.
package snapshot
