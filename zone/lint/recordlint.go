package lint

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// This file finds DNS records that are valid but probably do not do what their author
// meant. The snapshot build reports its findings for every saved record, and an import uses it to
// name the lines of its file.

// Codes of findings.
const (
	CodeMissingDot    = "missing_dot"
	CodeTargetMissing = "target_missing"
	CodeNoBreakSpace  = "no_break_space"
	CodeLineBreak     = "line_break"
	CodeNotASCII      = "not_ascii"
)

// Reports reports whether code is that of a [Finding].
func Reports(code string) bool {
	return slices.Contains([]string{CodeMissingDot, CodeTargetMissing, CodeNoBreakSpace, CodeLineBreak, CodeNotASCII}, code)
}

// RecordFinding is a likely mistake. The zero value means that there is none.
type RecordFinding struct{ Code, Message string }

func finding(code, format string, args ...any) RecordFinding {
	return RecordFinding{code, fmt.Sprintf(format, args...)}
}

// RecordContext describes the zone whose normalised records are checked.
type RecordContext struct {
	Apex zone.Name
	// Exists reports whether a name has records or is an empty non-terminal. It holds for Apex.
	Exists func(zone.Name) bool
	// IsCut reports whether a name has a delegation or a DNAME record.
	IsCut func(zone.Name) bool
	// IsTopLevel reports whether a label is a top-level domain. If it is nil, no label is.
	IsTopLevel func(label string) bool
}

// Name checks the name of a record.
func (z *RecordContext) Name(n zone.Name) RecordFinding {
	switch {
	case z.doubled(n):
		return z.missingDot("name", n, "repeats the zone's name")
	case z.namesAnotherDomain(n):
		return finding(CodeMissingDot, `the name %s has the zone's name appended; if you meant "%s.", move the record to that domain's zone`, n, z.relative(n))
	}
	return RecordFinding{}
}

// namesAnotherDomain reports whether the part of n before the apex reads as a name in another
// domain. Many top-level domains are also common subdomains, such as dev, eu and net.
func (z *RecordContext) namesAnotherDomain(n zone.Name) bool {
	name, apex := z.relative(n), z.Apex.String()
	dot := strings.LastIndexByte(name, '.')
	if n == z.Apex || dot < 0 || name[:dot] == "*" {
		return false
	}
	rest, last := name[:dot], name[dot+1:]
	brand, suffix, _ := strings.Cut(apex, ".")
	return last == "com" || last == "org" ||
		strings.HasPrefix(rest, "www.") && (last == "net" || last == suffix) ||
		rest[strings.LastIndexByte(rest, '.')+1:] == brand && z.isTopLevel(last)
}

// SOA checks the names of an SOA record.
func (z *RecordContext) SOA(soa zone.SOA) (found []RecordFinding) {
	if soa.MName.IsZero() && soa.RName.String() == "" {
		return nil
	}
	mailbox, _ := zone.ParseOwner(soa.RName.String()) // zero for the default
	for _, n := range []zone.Name{soa.MName, mailbox} {
		if n.Under(z.Apex) && z.looksAbsolute(n) && !z.Exists(n) {
			found = append(found, z.missingDot("SOA name", n, "has the zone's name appended"))
		}
	}
	return found
}

// Target checks the name that r points to, if that is in the zone.
func (z *RecordContext) Target(r zone.Record) RecordFinding {
	target := r.Target()
	if r.Type == zone.TypeHTTPS || r.Type == zone.TypeSVCB {
		target, _ = zone.ParseOwner(strings.Fields(r.Content)[1]) // zero for the root
	}
	switch {
	case !target.Under(z.Apex):
		return RecordFinding{}
	case z.doubled(target):
		return z.missingDot(r.Type.String()+" target", target, "repeats the zone's name")
	case z.Exists(target):
		return RecordFinding{}
	}
	what := r.Type.String() + " target"
	if _, err := netip.ParseAddr(z.relative(target)); err == nil && !z.isReverse() {
		return finding(CodeTargetMissing, "the %s %s is an IP address, but must be a name; use a name that has an A record", what, z.relative(target))
	}
	switch delegated, wildcard := z.cover(target); {
	case delegated:
	case z.looksAbsolute(target):
		return z.missingDot(what, target, "does not exist")
	case !wildcard && r.Type != zone.TypePTR && r.Type != zone.TypeDNAME:
		return finding(CodeTargetMissing, "the %s %s does not exist; add a record for it, or a final dot if it is outside the zone", what, target)
	}
	return RecordFinding{}
}

func (z *RecordContext) missingDot(what string, n zone.Name, symptom string) RecordFinding {
	return finding(CodeMissingDot, `the %s %s %s; if you meant "%s.", add the final dot`, what, n, symptom, z.relative(n))
}

// relative returns the labels of n before the apex, or all of them for the apex itself.
func (z *RecordContext) relative(n zone.Name) string {
	if n == z.Apex {
		return n.String()
	}
	return n.String()[:len(n.String())-len(z.Apex.String())-1]
}

func (z *RecordContext) doubled(n zone.Name) bool {
	before, ok := strings.CutSuffix(z.relative(n), z.Apex.String())
	return n != z.Apex && ok && (before == "" || strings.HasSuffix(before, "."))
}

func (z *RecordContext) isReverse() bool { return strings.HasSuffix(z.Apex.String(), ".arpa") }

func (z *RecordContext) isTopLevel(label string) bool {
	return z.IsTopLevel != nil && z.IsTopLevel(label)
}

// looksAbsolute reports whether the part of n before the apex is a plausible domain name by itself.
func (z *RecordContext) looksAbsolute(n zone.Name) bool {
	name := z.relative(n)
	dot := strings.LastIndexByte(name, '.')
	return z.doubled(n) || dot > 0 && (z.isTopLevel(name[dot+1:]) || z.isReverse() && name[len(name)-1] > '9')
}

// cover reports what answers for n, which is in the zone but does not exist.
func (z *RecordContext) cover(n zone.Name) (delegated, wildcard bool) {
	for !z.Exists(n) {
		n = n.Parent()
	}
	star, _ := zone.ParseOwner("*." + n.String()) // no longer than the original name
	for ; n.Under(z.Apex); n = n.Parent() {
		delegated = delegated || z.IsCut(n)
	}
	return delegated, z.Exists(star)
}
