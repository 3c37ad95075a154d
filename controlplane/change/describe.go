package change

import (
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// Limits of Describe.
const (
	maxLines     = 100
	maxLineBytes = 500
	// A client that waits for a change requests its description repeatedly, so a large object is only named.
	maxComparedBytes = 64 << 10
)

// Describe returns a line for each thing that a change with content does. It names objects without
// their values.
func (c *Change) Describe() []string { return c.describe(false) }

// DescribeFor is like Describe, but adds the edits within each object if p may read zones.
func DescribeFor(p model.Principal, c *Change) []string {
	if !model.ScopeAllows(p.Scope, model.TokenRead) {
		return c.Describe()
	}
	return c.describe(true)
}

func (c *Change) describe(withValues bool) (lines []string) {
	total := 0
	add := func(format string, a ...any) {
		if total++; total <= maxLines {
			lines = append(lines, safetext.Clip(fmt.Sprintf(format, a...), maxLineBytes))
		}
	}
	for i, z := range c.Content.Zones {
		switch name := c.Zones[i].Name; {
		case len(z.Spares) > 0:
			add("~ zone %s: undo version %d, except for %s", name, z.Undoes, plural.Count(len(z.Spares), "change"))
		case z.Undoes != 0:
			add("~ zone %s: undo version %d", name, z.Undoes)
		case z.From != 0:
			add("~ zone %s: back to version %d", name, z.From)
		case z.Remove:
			add("- zone %s", name)
			continue
		case z.Add:
			add("+ zone %s", name)
		}
		for _, e := range z.Edits {
			where := ""
			if len(c.Zones) > 1 && !e.IsRecords() {
				where = " of " + c.Zones[i].Name.String()
			}
			// A singleton always exists, although its value is absent while it has the defaults.
			switch isSingleton := (zonediff.Object{Kind: e.Kind}).IsSingleton(); {
			case !e.Before.Exists() && !isSingleton:
				add("+ %s%s%s", e.Item, where, e.After.text(": "))
			case !e.After.Exists() && !isSingleton:
				add("- %s%s%s", e.Item, where, e.Before.text(": "))
			case total < maxLines && (withValues || e.IsRecords()):
				add("~ %s%s%s", e.Item, where, e.phrases(": "))
			default:
				add("~ %s%s", e.Item, where)
			}
		}
		for n := 0; len(z.Edits) == 0 && n < len(z.Ops); n++ {
			if op := z.Ops[n]; !op.IsCondition() {
				add("%s %s%s", op.Action, op.Item, op.Value.contents(": "))
			}
		}
	}
	return plural.WithRest(lines, total)
}

// phrases describes what e does to an item that stays, after prefix. It returns "" if that is unknown.
func (e Edit) phrases(prefix string) string {
	var texts []string
	if e.IsRecords() {
		for _, p := range zonediff.BetweenRecords(e.Before.Records, e.After.Records).Phrases() {
			texts = append(texts, strings.TrimPrefix(p.Words, e.Type.String()+" ")) // the item has the type
		}
	} else if len(e.Before.Body)+len(e.After.Body) <= maxComparedBytes {
		// An object that cannot be decoded is only named.
		edits, _ := zonediff.BetweenObjects(zonediff.Object{Kind: e.Kind, Name: e.Name}, e.Before.JSON(), e.After.JSON())
		texts = edits.Texts()
	}
	if texts == nil {
		return ""
	}
	return prefix + strings.Join(texts, "; ")
}

// contents lists the values of a record set after prefix. It returns "" for an object.
func (v Value) contents(prefix string) string {
	var values []string
	for _, r := range v.Records {
		if values = append(values, r.Content); r.Proxied {
			values[len(values)-1] += " (proxied)"
		}
	}
	if values == nil {
		return ""
	}
	return prefix + strings.Join(values, ", ")
}

// text is contents with the TTL.
func (v Value) text(prefix string) string {
	if len(v.Records) == 0 {
		return ""
	}
	return fmt.Sprintf("%s ttl %d", v.contents(prefix), v.Records[0].EffectiveTTL())
}

// ZoneNames names the first zones of the change, and counts the others.
func (r *Request) ZoneNames() string {
	const named = 3
	var names []string
	for _, z := range r.Zones[:min(len(r.Zones), named)] {
		names = append(names, z.Name.String())
	}
	if more := len(r.Zones) - named; more > 0 {
		return fmt.Sprintf("%s and %s", strings.Join(names, ", "), plural.Count(more, "other zone"))
	}
	return strings.Join(names, ", ")
}

// ExplainUpdate adds to the reason of an unfinished update whether nodes wait for it. why may be nil.
func (c *Change) ExplainUpdate(why *Reason) *Reason {
	const delayed = "nodes serve this update only once it is published, because "
	switch {
	case c.State.Final():
	case c.Logged && why != nil:
		return Because(why.Code, "%s; nodes serve an update without waiting for that", why.Message)
	case c.Logged:
		return Because(CodeUpdateLogged, "nodes already serve this update, and the next fold adds it to a version")
	case c.Delay != "" && why != nil:
		return Because(why.Code, "%s; %s", why.Message, delayed+c.Delay)
	case c.Delay != "":
		return Because(CodeUpdateDelayed, "%s", delayed+c.Delay)
	}
	return why
}

// ShownNames is how many items or people a message names before it counts the rest.
const ShownNames = 5
