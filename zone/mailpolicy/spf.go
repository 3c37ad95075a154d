package mailpolicy

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

// maxLookups limits the terms that cause a DNS query in one check (RFC 7208 §4.6.4).
const maxLookups = 10

// spfCheck follows an SPF policy as a receiver does for a sender that no term matches. A policy outside
// the zone is taken to be valid and to need no further lookup, so the count is a lower limit.
type spfCheck struct {
	Checker
	lookups int
	path    []zone.Name // the references that are being followed
	outside []string    // the references that leave the zone
}

// policy checks an SPF policy and those that it refers to. at is the name by which another policy
// refers to this one, if any.
func (c *spfCheck) policy(text string, at zone.Name) *Fault {
	terms, fault := parseSPF(text)
	if fault != nil && !at.IsZero() {
		fault.Cause = fmt.Sprintf("it refers to the SPF policy of %s, in which %s", at, fault.Cause)
	}
	if fault != nil {
		return fault
	}
	for _, t := range evaluated(terms) {
		if !t.needsLookup() {
			continue
		}
		c.lookups++
		if c.lookups > maxLookups {
			return unusable(fmt.Sprintf("it needs more than %d DNS lookups (RFC 7208 §4.6.4)", maxLookups),
				"remove include, a, mx, ptr or exists terms, or replace some with ip4 and ip6")
		}
		if t.name != "include" && t.name != "redirect" {
			continue
		}
		if fault := c.follow(t.target); fault != nil {
			return fault
		}
	}
	return nil
}

// evaluated returns the terms that a receiver can reach, in that order. "all" ends a check, and a
// redirect applies last (RFC 7208 §5.1, §6.1).
func evaluated(terms []spfTerm) (reached []spfTerm) {
	var redirect []spfTerm
	for _, t := range terms {
		switch t.name {
		case "all":
			return reached
		case "redirect":
			redirect = append(redirect, t)
		default:
			reached = append(reached, t)
		}
	}
	return append(reached, redirect...)
}

// follow checks the policy at the target of an include or redirect, if the zone has its records.
func (c *spfCheck) follow(target string) *Fault {
	name, err := zone.ParseName(target)
	if err != nil {
		return nil // it has macros, so it depends on the message
	}
	if c.Elsewhere != nil && c.Elsewhere(name) {
		return nil
	}
	if slices.Contains(c.path, name) {
		return unusable(fmt.Sprintf("the SPF policy of %s refers back to itself (RFC 7208 §4.6.4)", name), "remove that include or redirect")
	}
	records, end := c.Names.Follow(name, c.Names.IsServedCNAME)
	if end == zonelookup.LeavesZone {
		c.outside = append(c.outside, name.String())
		return nil
	}
	policies := slices.DeleteFunc(slices.Clone(records), func(r zone.Record) bool { return Of(r) != spfPolicy })
	switch {
	case len(policies) == 0:
		cause := fmt.Sprintf("it refers to %s, which has no SPF record in this zone (RFC 7208 §5.2, §6.1)", name)
		return &Fault{MissingTarget, cause, "add a v=spf1 TXT record there, or correct the name"}
	case len(policies) > 1:
		return unusable(fmt.Sprintf("it refers to %s, which has several SPF records (RFC 7208 §4.5)", name), "merge them into one")
	}
	c.path = append(c.path, name)
	fault := c.policy(textOf(policies[0]), name)
	c.path = c.path[:len(c.path)-1]
	return fault
}
