//go:build integration && allreleases

package compat

import "testing"

// A program shows a break only if it behaves the same way with the release that it was written for.
func TestIntegrationProgramsMatchTheirReleases(t *testing.T) {
	t.Parallel()
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			source, err := p.since.source()
			check(t, err)
			p.run(t, source)
		})
	}
}
