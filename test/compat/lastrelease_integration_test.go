//go:build integration && !allreleases

package compat

// liveReleases are the releases that the slow tests cover.
var liveReleases = []release{lastRelease}

// withoutSiteFiles are the releases that the tests of later site options cover.
var withoutSiteFiles = []release{thirdRelease}
