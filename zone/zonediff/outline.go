package zonediff

import (
	"cmp"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file groups the phrases by the edited site, name or object.
//
// A site is stored as a load balancer, a pool, a record and a certificate. Moving www to another server
// edits the pool site-www and the record of www, but reads "www.example.com: origin a:80 → b:80".

// What an outline shows. It counts the rest.
const (
	shownSubjects = 3
	shownPhrases  = 3   // of one subject
	outlineBytes  = 200 // of one phrase
)

// An Outline describes the edits of each subject, which is a name in the zone or an object.
type Outline struct {
	Apex     zone.Name
	subjects []string
	phrases  map[string][]string
}

// OutlineOf describes the edits of each object of a zone. known may be nil.
func OutlineOf(apex zone.Name, objects []Edits, known Prefixes) *Outline {
	o := &Outline{Apex: apex}
	sites := SitesOf(apex, objects, func() Prefixes { return known })
	// That a site comes or goes is the first thing to say about it.
	for _, first := range []bool{true, false} {
		for _, edits := range objects {
			if isWholeSite(edits[0]) == first {
				o.addObject(sites, edits)
			}
		}
	}
	return o
}

func (o *Outline) addObject(sites *Sites, edits Edits) {
	e := edits[0]
	switch host, isWhole := sites.HostOf(edits), len(e.Path) == 0; {
	case host != "":
		o.Add(host, sites.words(edits.Phrases())...)
	case isWhole && e.Object.Kind == TLSHost:
		o.Add(e.Object.Title(), e.Text()+" certificate")
	case isWhole && e.Object.Kind == LoadBalancer:
		o.Add(e.Object.Title(), e.Text()+" DNS load balancer")
	case isWhole && e.Object.Kind == Pool:
		o.Add(e.Object.Title(), e.Text()+" "+originsOf(e, "origin"))
	case e.Object.Kind == Ruleset:
		o.Add(e.Object.Title(), blocksFirst(edits).Texts()...)
	default:
		o.Add(e.Object.Title(), edits.Texts()...)
	}
}

// blocksFirst reorders the edits of a ruleset, so that those which are only counted hide no new or changed block.
func blocksFirst(edits Edits) Edits {
	var blocks, others Edits
	for _, e := range edits {
		if rule, _ := e.After.(zone.Rule); rule.Action == zone.ActionBlock && !e.Moved {
			blocks = append(blocks, e)
		} else {
			others = append(others, e)
		}
	}
	return append(blocks, others...)
}

// Add adds phrases to a subject.
func (o *Outline) Add(subject string, phrases ...string) {
	if o.phrases == nil {
		o.phrases = map[string][]string{}
	}
	all, known := o.phrases[subject]
	if !known {
		o.subjects = append(o.subjects, subject)
	}
	for _, phrase := range phrases {
		all = append(all, safetext.Shorten(phrase, outlineBytes))
	}
	o.phrases[subject] = all
}

// Subjects returns the subject of each of the Lines.
func (o *Outline) Subjects() []string { return o.subjects }

// Lines returns a line for each subject, with its full name. Control characters are escaped.
func (o *Outline) Lines() []string {
	apex := o.Apex.String()
	return o.lines(func(subject string) string {
		if subject == apex || strings.HasSuffix(subject, "."+apex) {
			return subject
		}
		return apex + " " + subject
	})
}

// Summary joins the first lines, in which names are relative to the apex.
func (o *Outline) Summary() string {
	relative := func(subject string) string { return strings.TrimSuffix(subject, "."+o.Apex.String()) }
	return some(o.lines(relative), shownSubjects, "; ")
}

func (o *Outline) lines(title func(subject string) string) (lines []string) {
	for _, subject := range o.subjects {
		phrases := cmp.Or(some(o.phrases[subject], shownPhrases, ", "), "changed")
		lines = append(lines, safetext.Visible(title(subject)+": "+phrases))
	}
	return lines
}

// some joins the first n items, and counts the others.
func some(items []string, n int, separator string) string {
	return strings.Join(plural.FirstLines(items, n), separator)
}
