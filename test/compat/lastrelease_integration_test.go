//go:build integration && !allreleases

package compat

// liveReleases are the releases that the slow tests cover, including all tests that build one.
var liveReleases = []release{lastRelease}
