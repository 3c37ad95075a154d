package snapshot

import (
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// takesAllSaved reports whether c has selected the saved rows of every zone.
func (c *Composition) takesAllSaved() bool {
	for i := range c.zones {
		if !c.zones[i].selected {
			return false
		}
	}
	return true
}

// valid reports whether c has neither problems nor held zones.
func (c *Composition) valid() bool {
	hasProblems := func(b *builtZone) bool { return len(b.problems) > 0 }
	return len(c.held) == 0 && !slices.ContainsFunc(c.noted, hasProblems)
}

// followsFrom reports whether composing in and src would give c again. c must be valid and take all
// saved zones. Functions cannot be compared, so it runs the checks of in.
func (c *Composition) followsFrom(in *Input, src Sources) bool {
	if src.Earlier != nil || src.Only != nil {
		return false
	}
	// The lengths also differ if a zone was deleted, which is too rare to be worth comparing.
	if in.Live != c.live || len(in.Zones) != len(c.zones) {
		return false
	}
	for i := range c.zones {
		b, saved := &c.zones[i], in.Zones[i]
		if b.deleted || b.saved != saved.Zone || b.workspace != saved.Workspace {
			return false
		}
		if src.Saved != nil && !src.Saved(b.saved, b.workspace) {
			return false
		}
		expired := b.plain == nil && !b.result.context.matches(b.live, in.Now)
		if expired || b.fails(in.Check) {
			return false
		}
		if b.entry != b.live && b.fails(in.CheckChanged) {
			return false
		}
	}
	return true
}

// fails reports whether check, which may be nil, finds a problem in b's content.
func (b *builtZone) fails(check func(*zone.Zone) []Problem) bool {
	return check != nil && len(check(b.content())) > 0
}
