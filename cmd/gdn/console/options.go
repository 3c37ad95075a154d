package console

import (
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
)

// optionField returns the field of a plain option of the struct that owner points to.
func optionField(name string, row *settings.Setting, scope settings.Scope, owner any) *form.Field {
	field := form.BindValue(name, row.Label, row.Of(owner)).Hint(row.Hint)
	if field.Kind != form.Checkbox {
		field.Example(row.Unset(scope))
	}
	return field
}

// siteOptionFields returns the fields of the plain options of a site or prefix. Their names start
// with id.
func siteOptionFields(id string, scope settings.Scope, owner any) (switches, limits []*form.Field) {
	for row := range settings.Plain(scope) {
		field := optionField(id+strings.ReplaceAll(row.PlanLabel(), " ", "_"), row, scope, owner)
		if field.Kind == form.Checkbox {
			switches = append(switches, field)
		} else {
			limits = append(limits, field)
		}
	}
	return switches, limits
}

// poolOptionFields returns the fields of a pool's plain options.
func poolOptionFields(p *zone.Pool) (general, timeouts []*form.Field) {
	for row := range settings.Plain(settings.Pool) {
		name, isTimeout := strings.CutPrefix(row.Key, "timeouts.")
		field := optionField(name, row, settings.Pool, p)
		if isTimeout {
			timeouts = append(timeouts, field)
		} else {
			general = append(general, field)
		}
	}
	return general, timeouts
}
