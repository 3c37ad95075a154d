package evidence

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// Examined names what a replay was able to use, such as "267 recent requests".
func Examined(i *Impact) (parts []string) {
	var urls, checks, targets uint64
	for _, z := range i.Zones {
		urls += z.Compared
		for _, c := range z.details().Items {
			switch c.Kind {
			case CoverageChecks:
				checks += c.Checked
			case CoverageTargets:
				targets += c.Checked
			}
		}
	}
	if i.Requests > 0 {
		parts = append(parts, plural.Count(int(i.Requests), "recent request"))
	}
	if i.Queries > 0 {
		parts = append(parts, plural.Count(int(i.Queries), "DNS lookup"))
	}
	if targets > 0 {
		parts = append(parts, plural.Count(int(targets), "outside target"))
	}
	if urls > 0 {
		parts = append(parts, plural.Count(int(urls), "URL")+" on the old and the new backend")
	}
	if checks > 0 {
		parts = append(parts, plural.Count(int(checks), "declared check"))
	}
	return parts
}

// RefusedStrangers describes the first guards that have refused a stranger in one line, or returns "".
func RefusedStrangers(i *Impact) string {
	var lines []string
	for _, z := range i.Zones {
		for _, c := range z.details().Items {
			if c.refusedStranger() {
				lines = append(lines, c.text(z.Zone))
			}
		}
	}
	return firstFew(lines)
}

// Untested describes the edits of a zone that no sample, learned entry, comparison or declared check has
// exercised, or returns "". Unlike Unchecked, it ignores the requests that a replay merely lacked.
func Untested(z *ZoneCoverage) string {
	items := z.details().Items
	hasPassedCheck := slices.ContainsFunc(items, func(c EditCoverage) bool { return c.Kind == CoverageChecks && c.Checked > 0 })
	if hasPassedCheck {
		return ""
	}
	edits, exercised := 0, map[string]bool{}
	for _, c := range items {
		switch c.Kind {
		case CoverageEdit:
			edits++
		case CoverageLearned, CoverageAdmitted:
			exercised[c.Name] = true
		}
	}
	// One edit can reach several hosts. A comparison on any of them has exercised it.
	isCompared := edits == 1 && z.Compared > 0
	var lines []string
	for _, c := range items {
		isEdit := c.Kind == CoverageEdit || (c.Kind == CoverageURLs && !isCompared)
		if isEdit && c.Checked == 0 && c.isGap() && !exercised[c.Name] {
			lines = append(lines, c.text(z.Zone))
		}
	}
	return firstFew(lines)
}

// SkippedChecks describes the declared checks of a zone that could not protect a change, or returns "".
func SkippedChecks(z *ZoneCoverage) string {
	for _, c := range z.details().Items {
		if c.Kind == CoverageChecks && c.isGap() {
			return c.text(z.Zone)
		}
	}
	return ""
}
