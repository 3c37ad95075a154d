//go:build integration

package suite

// Integration reports whether the integration build tag is set.
const Integration = true
