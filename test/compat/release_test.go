package compat

import (
	"path/filepath"
	"slices"
	"testing"
)

// A release is the commit of a released version.
type release string

const (
	firstRelease   release = "40c81020549a62917a8de9fca8f7ad3c7afef459"
	secondRelease  release = "4857706026d4ae1813fcf2c502df8238878824f5"
	thirdRelease   release = "4d88fc83f39dcac348d597a472e8d3bf2906a2f3"
	fourthRelease  release = "34916722e0843ec446bea395611fdeb141d69c78"
	fifthRelease   release = "e4882ca4eee67043dbd06ec1cc5f17c5834167bd"
	sixthRelease   release = "974d913a1001ed9a4538e184c578a87f0bde0714"
	seventhRelease release = "0c8c5434ea0a79dba29385e9720d842a205e3b4f"
	eighthRelease  release = "cd57f89d5f1dbbffa2fb03b7a0216376b7901f60"
	ninthRelease   release = "8642380f02c02f844963b0b2ffceb57d3b8d8bb8"

	lastRelease = ninthRelease
	lastSchema  = 48 // of its database
)

var releases = []release{
	firstRelease, secondRelease, thirdRelease, fourthRelease, fifthRelease, sixthRelease, seventhRelease, eighthRelease,
	ninthRelease,
}

// since returns r and the releases after it.
func since(r release) []release { return releases[slices.Index(releases, r):] }

func (r release) atLeast(first release) bool { return slices.Contains(since(first), r) }

func (r release) String() string { return string(r[:7]) }

// fixtures returns the directory that holds what the release's binary wrote.
func (r release) fixtures() string { return filepath.Join("testdata", "released", r.String()) }

// each runs test in parallel for the given releases.
func each(t *testing.T, releases []release, test func(*testing.T, release)) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.String(), func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}
