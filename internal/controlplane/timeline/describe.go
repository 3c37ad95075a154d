package timeline

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file writes summaries such as "www: origin a → b". It reads the objects of a verbose plan, which
// have no secrets.

// What a summary shows. It counts the rest.
const (
	shownSubjects = 3
	shownPhrases  = 3 // of one subject
	shownValues   = 2 // of one list
	shownBytes    = 60
)

// outline collects what happened to each subject, which is a name in the zone or an object.
type outline struct {
	subjects []string
	phrases  map[string][]string
}

func (o *outline) add(subject string, phrases ...string) {
	if o.phrases == nil {
		o.phrases = map[string][]string{}
	}
	if _, known := o.phrases[subject]; !known {
		o.subjects = append(o.subjects, subject)
	}
	o.phrases[subject] = append(o.phrases[subject], phrases...)
}

// lines returns a line for each subject, which title names.
func (o *outline) lines(title func(subject string) string) (lines []string) {
	for _, subject := range o.subjects {
		lines = append(lines, safetext.Visible(title(subject)+": "+cmp.Or(some(o.phrases[subject], shownPhrases, ", "), "changed")))
	}
	return lines
}

// summary joins the first lines, in which names are relative to apex.
func (o *outline) summary(apex zone.Name) string {
	return some(o.lines(func(subject string) string { return relative(apex, subject) }), shownSubjects, "; ")
}

// some joins the first n items, and counts the others.
func some(items []string, n int, separator string) string {
	if len(items) <= n {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(items[:n], separator), separator, len(items)-n)
}

func values(items []string) string {
	short := make([]string, len(items))
	for i, item := range items {
		short[i] = safetext.Shorten(item, shownBytes)
	}
	return some(short, shownValues, ", ")
}

// describeZone returns "" if a zone has no differences.
func describeZone(z plan.ZoneChange) string {
	switch z.Action {
	case snapshot.ActionAdd:
		return "added zone " + z.Name.String() + inventory(z.Objects)
	case snapshot.ActionRemove:
		return "removed zone " + z.Name.String() + inventory(z.Objects)
	}
	return outlineOf(z, nil).summary(z.Name)
}

// Lines describes the objects of z with a line for each site, name or other object. known may be nil.
func Lines(z plan.ZoneChange, known Prefixes) []string {
	apex := z.Name.String()
	title := func(subject string) string {
		if subject == apex || strings.HasSuffix(subject, "."+apex) {
			return subject
		}
		return apex + " " + subject
	}
	if z.Action == snapshot.ActionChange {
		return outlineOf(z, known).lines(title)
	}
	// A whole zone can have thousands of records, so only its sites get their own lines.
	lines := []string{describeZone(z)}
	sites := outlineOf(z, known)
	hosts := indexSites(z, known).edited
	sites.subjects = slices.DeleteFunc(sites.subjects, func(subject string) bool { return !hosts[subject] })
	return append(lines, sites.lines(title)...)
}

func outlineOf(z plan.ZoneChange, known Prefixes) *outline {
	o, sites := new(outline), indexSites(z, known)
	// That a site comes or goes is the first thing to say about it.
	comesOrGoes := func(c plan.ObjectChange) bool {
		return c.Kind == kinds.LoadBalancer.ID && (c.Before == nil || c.After == nil)
	}
	for _, first := range []bool{true, false} {
		for _, c := range z.Objects {
			if comesOrGoes(c) == first {
				sites.add(o, c)
			}
		}
	}
	return o
}

// inventory counts the record sets and sites of a whole zone.
func inventory(objects []plan.ObjectChange) string {
	counts := map[string]int{}
	for _, c := range objects {
		counts[c.Kind]++
	}
	var parts []string
	if n := counts[change.RecordsKind]; n > 0 {
		parts = append(parts, plural.Count(n, "record set"))
	}
	if n := counts[kinds.LoadBalancer.ID]; n > 0 {
		parts = append(parts, plural.Count(n, "site"))
	}
	if parts == nil {
		return ""
	}
	return " with " + strings.Join(parts, " and ")
}

// describeOps says what operations ask for. It omits the values of objects, which may be secret.
func describeOps(apex zone.Name, ops []change.Op) string {
	var o outline
	for _, op := range ops {
		isCondition := op.Action == change.Remove && !op.Value.Exists()
		if isCondition {
			continue
		}
		if !op.Item.IsRecords() {
			o.add(op.Item.String(), string(op.Action))
			continue
		}
		var contents []string
		for _, r := range op.Value.Records {
			contents = append(contents, r.Content)
		}
		o.add(op.Item.Name, strings.TrimSpace(fmt.Sprint(op.Action, " ", op.Item.Type, " ", values(contents))))
	}
	return o.summary(apex)
}

// relative shortens the names below the apex.
func relative(apex zone.Name, name string) string { return strings.TrimSuffix(name, "."+apex.String()) }

// subjectOf returns the name that an object belongs to, or else its title.
func subjectOf(kind, name string) string {
	switch kind {
	case change.RecordsKind:
		owner, _, _ := strings.Cut(name, " ")
		return owner
	case kinds.TLSHost.ID:
		return name
	case kinds.Ruleset.ID:
		return name + " rules"
	}
	k, err := kinds.Lookup(kind)
	if err != nil {
		return kind // the ceilings
	}
	return k.Title(name)
}

func presence(c plan.ObjectChange) string {
	if c.Before == nil {
		return "added"
	}
	return "removed"
}

func phrasesOf(c plan.ObjectChange) []string {
	switch {
	case c.Kind == change.RecordsKind:
		return recordPhrases(c)
	case c.Kind == kinds.Pool.ID:
		return poolPhrases(c, namedByUser)
	case c.Kind == kinds.Ruleset.ID:
		return rulePhrases(c)
	case c.Kind == kinds.TLSHost.ID:
		return certificatePhrases(c)
	case c.Name != "" && (c.Before == nil || c.After == nil):
		return []string{presence(c)}
	case c.Kind == kinds.List.ID:
		before, after := sides[struct {
			Items []string `json:"items"`
		}](c)
		return replaced("", before.Items, after.Items)
	}
	before, after := sides[fields](c)
	return fieldPhrases("", before, after)
}

// sides decodes both sides of c. An absent side is the zero value.
func sides[T any](c plan.ObjectChange) (before, after T) {
	return decode[T](c.Before), decode[T](c.After)
}

func decode[T any](text jsontext.Value) (v T) {
	_ = json.Unmarshal(text, &v) // only an absent side fails, because the plan encoded the others
	return v
}

// without returns the items that are not among others.
func without(items, others []string) []string {
	counts := make(map[string]int, len(others))
	for _, item := range others {
		counts[item]++
	}
	return slices.DeleteFunc(slices.Clone(items), func(item string) bool {
		counts[item]--
		return counts[item] >= 0
	})
}

// replaced describes the values that came and went. noun is empty or ends with a space.
func replaced(noun string, before, after []string) []string {
	removed, added := values(without(before, after)), values(without(after, before))
	switch {
	case removed != "" && added != "":
		return []string{noun + removed + " → " + added}
	case added != "":
		return []string{"added " + noun + added}
	case removed != "":
		return []string{"removed " + noun + removed}
	}
	return nil
}

// fields is a decoded JSON object.
type fields = map[string]any

// take removes a field from each object, and returns its values as text.
func take(objects []fields, name string) (texts []string) {
	for _, o := range objects {
		texts = append(texts, fmt.Sprint(o[name]))
		delete(o, name)
	}
	return texts
}

func recordPhrases(c plan.ObjectChange) []string {
	_, rrtype, _ := strings.Cut(c.Name, " ")
	before, after := sides[[]fields](c)
	phrases := replaced(rrtype+" ", take(before, "content"), take(after, "content"))
	if len(before) == 0 || len(after) == 0 {
		return phrases
	}
	return append(phrases, fieldPhrases(rrtype+" ", before[0], after[0])...)
}

// naming says who has chosen the names of a pool's origins.
type naming int

const (
	namedByUser naming = iota
	namedBySite        // it numbers them, so a new origin can rename the others
)

func poolPhrases(c plan.ObjectChange, names naming) []string {
	before, after := sides[fields](c)
	old, next := sides[struct {
		Origins []fields `json:"origins"`
	}](c)
	oldAddresses, nextAddresses := take(old.Origins, "address"), take(next.Origins, "address")
	phrases := replaced("origin ", oldAddresses, nextAddresses)
	if c.Before == nil || c.After == nil {
		return phrases
	}
	if names == namedBySite {
		take(slices.Concat(old.Origins, next.Origins), "name")
	}
	for i, address := range nextAddresses {
		if j := slices.Index(oldAddresses, address); j >= 0 {
			phrases = append(phrases, fieldPhrases("origin "+address+" ", old.Origins[j], next.Origins[i])...)
		}
	}
	delete(before, "origins")
	delete(after, "origins")
	return append(phrases, fieldPhrases("", before, after)...)
}

func certificatePhrases(c plan.ObjectChange) []string {
	if c.Before == nil || c.After == nil {
		return []string{presence(c) + " certificate"}
	}
	before, after := sides[fields](c)
	if before["certificate"] != after["certificate"] && after["certificate"] != nil {
		if before["certificate"] == nil { // the host was managed
			return []string{"uploaded certificate"}
		}
		return []string{"replaced certificate"}
	}
	return fieldPhrases("certificate ", before, after)
}

func rulePhrases(c plan.ObjectChange) []string {
	before, after := sides[[]jsontext.Value](c)
	texts := func(rules []jsontext.Value) (all []string) {
		for _, r := range rules {
			all = append(all, string(r))
		}
		return all
	}
	removed, added := without(texts(before), texts(after)), without(texts(after), texts(before))
	if len(removed)+len(added) == 0 {
		return []string{"reordered"}
	}
	if len(removed) == 1 && len(added) == 1 {
		number := slices.Index(texts(after), added[0]) + 1
		old, next := decode[fields]([]byte(removed[0])), decode[fields]([]byte(added[0]))
		return fieldPhrases(fmt.Sprintf("rule %d ", number), old, next)
	}
	var phrases []string
	for _, rule := range added {
		phrases = append(phrases, "added "+ruleName(rule))
	}
	for _, rule := range removed {
		phrases = append(phrases, "removed "+ruleName(rule))
	}
	return phrases
}

func ruleName(text string) string {
	rule := decode[fields]([]byte(text))
	if description, ok := rule["description"].(string); ok {
		return "“" + safetext.Shorten(description, shownBytes) + "”"
	}
	return fmt.Sprint(rule["action"], " if ", safetext.Shorten(fmt.Sprint(rule["expression"]), shownBytes))
}

// fieldPhrases describes the fields that differ, also in nested objects.
func fieldPhrases(prefix string, before, after fields) (phrases []string) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		old, next := before[name], after[name]
		if reflect.DeepEqual(old, next) {
			continue
		}
		path := prefix + safetext.Shorten(name, shownBytes)
		oldFields, wasObject := old.(fields)
		nextFields, isObject := next.(fields)
		from, to := valueText(old), valueText(next)
		switch {
		case len(oldFields)+len(nextFields) > 0:
			phrases = append(phrases, fieldPhrases(path+".", oldFields, nextFields)...)
		case wasObject || isObject || len(from) > shownBytes || len(to) > shownBytes:
			phrases = append(phrases, path+" changed")
		case next == true || old == false:
			phrases = append(phrases, path+" on")
		case next == false || old == true:
			phrases = append(phrases, path+" off")
		default:
			phrases = append(phrases, path+" "+from+" → "+to)
		}
	}
	return phrases
}

func valueText(v any) string {
	switch v := v.(type) {
	case nil:
		return "unset"
	case string:
		return v
	}
	text, _ := json.Marshal(v, json.Deterministic(true)) // it was decoded from JSON
	return string(text)
}
