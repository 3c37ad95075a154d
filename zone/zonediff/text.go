package zonediff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
)

// A Phrase is what every command says about an edit. It never shows a secret, but can contain control
// characters. It does not name the object.
//
// The hash of a plan covers its lines that are marked as disruptive, and queued applies store those hashes.
// Before you reword a phrase of such a line, keep the released words in snapshot/diff_hashed.go.
type Phrase struct {
	Edit
	// Place is the part of the object, such as "/api", "origin first" or "rule 2". It may be empty.
	Place string
	// Words is the rest, such as "read timeout 30s → 7s".
	Words string
}

func (p Phrase) String() string { return strings.TrimPrefix(p.Place+" "+p.Words, " ") }

// Text describes the edit without naming its object, as in "/api body limit inherited → 1MiB".
func (e Edit) Text() string {
	texts := Edits{e}.Texts()
	if texts == nil { // it has no effect, as when it spells out a default
		return wordsOf(strings.Join(e.Path, " ")) + " changed"
	}
	return strings.Join(texts, ", ")
}

// Texts returns the phrases of one object's edits as text.
func (es Edits) Texts() (texts []string) {
	for _, p := range es.Phrases() {
		texts = append(texts, p.String())
	}
	return texts
}

// Phrases describes the edits of one object. Edits that users think of as one share a phrase: adding
// two users to an open site gives `authentication none → password of "ann", "bob"`.
func (es Edits) Phrases() (phrases []Phrase) {
	if len(es) > 0 && es[0].Object.Kind == Records {
		phrases = recordPhrases(es)
	} else {
		for _, e := range es {
			phrases = append(phrases, e.phrases()...)
		}
	}
	seen := map[[2]string]bool{}
	return slices.DeleteFunc(phrases, func(p Phrase) bool {
		key := [2]string{p.Place, p.Words}
		// Two users or rules can have the same phrase, because it shortens long names.
		isMember := p.Object.Kind == Ruleset || p.isUser()
		isRepeated := seen[key] && !isMember
		seen[key] = true
		return p.Words == "" || isRepeated
	})
}

func (e Edit) phrases() []Phrase {
	if len(e.Path) == 0 {
		return e.say("", e.verb())
	}
	switch e.Object.Kind {
	case Ruleset:
		return rulePhrases(e)
	case LoadBalancer:
		return sitePhrases(e)
	case Pool:
		return poolPhrases(e)
	}
	return e.say("", objectWords(e))
}

func (e Edit) say(place, words string) []Phrase { return []Phrase{{e, place, words}} }

func (e Edit) verb() string {
	switch {
	case e.Before == nil:
		return "added"
	case e.After == nil:
		return "removed"
	}
	return "changed"
}

// Title names the object, as in "pool web". Sites, certificates and records have the name of their host.
func (o Object) Title() string {
	switch {
	case o.Kind == Records, o.Kind == LoadBalancer, o.Kind == TLSHost:
		return o.Name
	case o.Kind == Ruleset:
		return o.Name + " rules"
	case o.IsSingleton():
		return wordsOf(o.Kind)
	}
	return wordsOf(o.Kind) + " " + o.Name
}

// What a phrase shows of records, list items and rules.
const (
	shownValues = 2
	shownBytes  = 60
)

// Some lists the start of the first values, and counts the others.
func Some(values []string) string {
	var shown []string
	for _, v := range values[:min(len(values), shownValues)] {
		shown = append(shown, safetext.Shorten(v, shownBytes))
	}
	return strings.Join(plural.WithRest(shown, len(values)), ", ")
}

// memberWords describes the members that came and went. noun is empty or ends with a space.
func memberWords(noun string, added, removed []string) string {
	switch {
	case len(added) > 0 && len(removed) > 0:
		return noun + Some(removed) + " → " + Some(added)
	case len(added) > 0:
		return "added " + noun + Some(added)
	case len(removed) > 0:
		return "removed " + noun + Some(removed)
	}
	return ""
}

func recordPhrases(es Edits) (phrases []Phrase) {
	rrtype := es[0].Object.Type.String()
	var added, removed []string
	var went, came Value
	for _, e := range es {
		switch {
		case e.Before == nil:
			added, came = append(added, e.Path[0]), e.After
		case e.After == nil:
			removed, went = append(removed, e.Path[0]), e.Before
		default:
			phrases = append(phrases, Phrase{e, rrtype, e.recordWords()})
		}
	}
	// A replacement can also have another TTL, which is not a separate edit.
	for _, f := range recordFields {
		if went != nil && came != nil && f.of(went.(zone.Record)) != f.of(came.(zone.Record)) {
			e := es[0].with(went, came)
			e.Path = []string{came.(zone.Record).Content, f.name}
			phrases = append(phrases, Phrase{e, rrtype, e.recordWords()})
		}
	}
	return append(es[0].say("", memberWords(rrtype+" ", added, removed)), phrases...)
}

// recordWords describes the edit of a record's field, as in "ttl 300 → 60".
func (e Edit) recordWords() string {
	f, before, after := e.recordField(), e.Before.(zone.Record), e.After.(zone.Record)
	switch {
	case f.name != "proxied":
		return transition(f.name, fmt.Sprint(f.of(before)), fmt.Sprint(f.of(after)))
	case after.Proxied:
		return "not proxied → proxied"
	}
	return "proxied → not proxied"
}

// OfFirstRecord returns the leading edits of a record set that concern the same record.
func (es Edits) OfFirstRecord() Edits {
	n := 1
	for n < len(es) && es[n].Path[0] == es[0].Path[0] {
		n++
	}
	return es[:n]
}

// RecordLine returns a line such as "A      www.example.com → 192.0.2.1  ttl 300", which ends with rest.
func RecordLine(r *zone.Record, rest string) string {
	const typeWidth = 6
	rrtype := r.Type.String()
	padding := strings.Repeat(" ", max(typeWidth-len(rrtype), 0))
	return rrtype + padding + " " + r.Name.String() + " → " + r.Content + "  " + rest
}

// ChangedRecordLine is RecordLine for the edits of one record's fields.
func (es Edits) ChangedRecordLine() string {
	var words []string
	for _, e := range es {
		words = append(words, e.recordWords())
	}
	return RecordLine(new(es[0].After.(zone.Record)), strings.Join(words, "  "))
}
