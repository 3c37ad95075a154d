package snapshot

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// object adds the lines for the edits of one object.
func (d *zoneDiff) object(edits zonediff.Edits) {
	switch e := edits[0]; {
	case e.Object.Kind == zonediff.Records:
		d.records(edits)
	case len(e.Path) == 0:
		d.whole(e)
	default:
		d.fields(edits)
	}
}

// whole adds the line for an object that comes or goes.
func (d *zoneDiff) whole(e zonediff.Edit) {
	sign, deed, value := "+", added, e.After
	if e.After == nil {
		sign, deed, value = "-", removed, e.Before
	}
	var kind, content string
	takesTraffic := false
	switch v := value.(type) {
	case zone.List:
		kind, content = kindLists, plural.Count(len(v.Items), "item")
	case zone.Pool:
		kind, content = kindPools, plural.Count(len(v.Origins), "origin")
		takesTraffic = e.Object.Name == "default" && usesRecordOrigin(d.old)
	case zone.LoadBalancer:
		kind, content = kindBalancers, "to "+destinationOf(&v)
		takesTraffic = slices.ContainsFunc(d.old.Records, func(r zone.Record) bool {
			return (r.Proxied || (v.DNSOnly && givesAddress(r))) && r.Name.String() == e.Object.Name
		})
	case zone.TLSHost:
		kind, content = kindTLS, zonediff.Certificate(e.Object, v)
	case zone.Function:
		kind, content = kindFunctions, zone.Size(len(v.Module)).String()
	}
	what := ""
	if takesTraffic {
		what = "served name"
	}
	d.line(kind, disruptive(kind, what, deed), "%s %s  %s", sign, e.Object.Name, content)
	d.summarize(zonediff.Edits{e}.Phrases())
	if kind == kindBalancers && deed == added {
		d.siteOptions("+", takesTraffic, e.Fields().Phrases())
	}
}

// fields adds the lines for an object that both versions have.
func (d *zoneDiff) fields(edits zonediff.Edits) {
	switch edits[0].Object.Kind {
	case zonediff.Ruleset:
		d.rules(edits)
	case zonediff.List:
		d.list(edits)
	case zonediff.Pool:
		d.objectChanged(kindPools, edits.Phrases(), hashedPool(edits))
	case zonediff.LoadBalancer:
		d.balancer(edits.Phrases())
	case zonediff.TLSHost:
		d.certificate(edits)
	case zonediff.Function:
		d.objectChanged(kindFunctions, edits.Phrases(), hashedTexts(edits.Phrases()))
	case zonediff.CachePolicy:
		d.eachField(kindCache, edits, func(zonediff.Edit) string { return "" })
	case zonediff.Settings:
		d.eachField(kindSettings, edits, func(e zonediff.Edit) string { return cmp.Or(e.Row, new(settings.Setting)).PlanLabel() })
	case zonediff.Ceilings:
		d.eachField(kindCeilings, edits, classifyCeiling)
	}
}

// objectChanged adds one line that lists texts, if there are any. They stand for the phrases.
func (d *zoneDiff) objectChanged(kind string, phrases []zonediff.Phrase, texts []string) {
	if len(texts) > 0 {
		d.add(kind, disruptive(kind, "", changed), changedText(phrases[0].Object, texts))
		d.summarize(phrases)
	}
}

// eachField adds a line for each phrase. classify returns its key in the table of disruptions.
func (d *zoneDiff) eachField(kind string, edits zonediff.Edits, classify func(zonediff.Edit) string) {
	for _, p := range edits.Phrases() {
		d.add(kind, disruptive(kind, classify(p.Edit), changed), p.String())
	}
}

func classifyCeiling(e zonediff.Edit) string {
	before, after := zonediff.Both[zone.Ceilings](e)
	field := settings.Setting{Key: e.Path[0]}
	if field.Of(new(after.Effective())).Int() < field.Of(new(before.Effective())).Int() {
		return "lower"
	}
	return ""
}

// list counts the items, of which there can be millions.
func (d *zoneDiff) list(edits zonediff.Edits) {
	var texts []string
	for _, e := range edits {
		if e.Path[0] != "items" {
			texts = append(texts, e.Text())
		} else if came, gone := e.Members(); len(came)+len(gone) > 0 {
			texts = append(texts, turnover(len(came), len(gone), "item"))
		}
	}
	if o := edits[0].Object; texts != nil {
		d.add(kindLists, listDisrupts(d.new, o.Name), changedText(o, texts))
	}
}

// turnover formats counts of additions and removals, as in "3 items added, 1 removed".
func turnover(came, gone int, noun string) string {
	switch {
	case gone == 0:
		return plural.Count(came, noun) + " added"
	case came == 0:
		return plural.Count(gone, noun) + " removed"
	default:
		return fmt.Sprintf("%s added, %d removed", plural.Count(came, noun), gone)
	}
}

func (d *zoneDiff) certificate(edits zonediff.Edits) {
	o := edits[0].Object
	before, after := zonediff.Both[zone.TLSHost](edits[0])
	if !before.Managed && !after.Managed {
		d.objectChanged(kindTLS, edits.Phrases(), edits.Texts())
		return
	}
	// Switching to a managed certificate is not disruptive if the uploaded one remains for the meantime.
	safe := after.Managed && before.Certificate == after.Certificate && before.SealedKey == after.SealedKey
	d.line(kindTLS, !safe, "~ %s  %s → %s", o.Name, zonediff.Certificate(o, before), zonediff.Certificate(o, after))
	d.summarize(edits.Phrases())
}
