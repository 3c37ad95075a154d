package zonediff

import (
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

func poolPhrases(e Edit) []Phrase {
	if e.Path[0] != originsField {
		return e.say("", poolWords(e))
	}
	if origin, isWhole := either(e.Before, e.After).(zone.Origin); isWhole {
		return e.say("", e.verbFor(origin.Enabled)+" origin "+origin.Address)
	}
	f := e.fieldAt(e.Path[2:])
	if e.Path[2] == "address" {
		return e.say("", transition("origin", f.before, f.after))
	}
	origin := as[zone.Pool](e.of.after).Origins[e.To]
	if balancer.IsNumbered(origin) || e.Path[2] == "name" { // the user does not know it by that name
		return e.say("origin "+origin.Address, f.String())
	}
	return e.say("origin "+origin.Name, f.String())
}

func poolWords(e Edit) string {
	before, after := Both[zone.Pool](e)
	switch key := strings.Join(e.Path, "."); {
	case key == "health":
		return "health check " + e.verb()
	case e.Path[0] == "health":
		f := e.effective(before.Health.Effective(), after.Health.Effective()).fieldAt(e.Path)
		f.label = "health check " + wordsOf(e.Path[1])
		return f.String()
	case e.Path[0] == "outlier_detection":
		return ifDifferent("outlier detection", outlierText(before.OutlierDetection), outlierText(after.OutlierDetection))
	case key == "tls.ca":
		return transition("CA", chainText(before.TLS.CA), chainText(after.TLS.CA))
	case key == "tls.sealed_key" && before.TLS.Certificate == after.TLS.Certificate:
		return anotherKey
	case key == "tls.certificate", key == "tls.sealed_key":
		return transition("client certificate", chainText(before.TLS.Certificate), chainText(after.TLS.Certificate))
	}
	return e.fieldWords(e.fieldAt(e.Path))
}

// outlierText formats the effective outlier detection settings.
func outlierText(d *zone.OutlierDetection) string {
	if d == nil {
		d = new(zone.OutlierDetection)
	}
	e := d.Effective()
	if !*e.Enabled {
		return "off"
	}
	text := fmt.Sprintf("%d failures, %s, %d%%", e.ConsecutiveFailures, e.BaseEjectionTime, e.MaxEjectionPercent)
	switch {
	case d.FailureStatus == nil:
	case len(d.FailureStatus) == 0:
		text += ", no status"
	default:
		text += ", status " + strings.Trim(fmt.Sprint(d.FailureStatus), "[]")
	}
	return text
}
