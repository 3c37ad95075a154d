package change

import (
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// Limits of Describe.
const (
	maxLines     = 100
	maxLineBytes = 500
)

// Describe returns a line for each thing that a change with content does. It names objects without
// their values, which may contain secrets.
func (c *Change) Describe() (lines []string) {
	total := 0
	add := func(format string, a ...any) {
		if total++; total <= maxLines {
			lines = append(lines, safetext.Clip(fmt.Sprintf(format, a...), maxLineBytes))
		}
	}
	for i, z := range c.Content.Zones {
		switch name := c.Zones[i].Name; {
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
			switch {
			case !e.Before.Exists():
				add("+ %s%s%s", e.Item, where, e.After.text(": "))
			case !e.After.Exists():
				add("- %s%s%s", e.Item, where, e.Before.text(": "))
			default:
				add("~ %s%s%s%s", e.Item, where, e.Before.text(": "), e.After.text(" → "))
			}
		}
		for n := 0; len(z.Edits) == 0 && n < len(z.Ops); n++ {
			if op := z.Ops[n]; !op.IsCondition() {
				add("%s %s%s", op.Action, op.Item, op.Value.contents(": "))
			}
		}
	}
	if total > maxLines {
		lines = append(lines, fmt.Sprintf("and %d more", total-maxLines))
	}
	return lines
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
	case c.Delay != "" && why != nil:
		return Because(why.Code, "%s; %s", why.Message, delayed+c.Delay)
	case c.Delay != "":
		return Because(CodeUpdateDelayed, "%s", delayed+c.Delay)
	}
	return why
}
