package sitecmd

import (
	"reflect"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
)

// plainOptions returns the flags that follow from the table of settings.
func plainOptions() (all []*siteOption) {
	for row := range settings.Plain(settings.Site | settings.Prefix) {
		all = append(all, plainOption(row))
	}
	return all
}

func plainOption(row *settings.Setting) *siteOption {
	scope := siteOrPrefix
	field := func(t *siteTarget) reflect.Value { return row.Of(&t.path) }
	switch row.Scope {
	case settings.Site:
		scope = siteOnly
		field = func(t *siteTarget) reflect.Value { return row.Of(t.config) }
	case settings.Prefix:
		scope = prefixOnly
	}
	name := strings.ReplaceAll(row.PlanLabel(), " ", "-")
	usage := row.Usage
	if row.Default != "" {
		usage += " (default " + row.Default + ")"
	}
	fieldType := field(&siteTarget{config: new(client.SiteConfig)}).Type()
	if fieldType.Kind() == reflect.Bool {
		return switchOption(name, scope, usage, func(t *siteTarget, on bool) { field(t).SetBool(on) })
	}
	parse := func(text string) (int64, error) { return settings.Parse(fieldType, text) }
	return valueOption(name, scope, usage, parsedBy(parse), func(t *siteTarget, n int64) { field(t).SetInt(n) })
}

// addPlain describes the plain options that are set in the site or prefix that owner points to.
func (l *labelled) addPlain(scope settings.Scope, owner any) {
	for row := range settings.Plain(scope) {
		l.add(!row.Of(owner).IsZero(), row.PlanLabel(), row.Text(scope, owner))
	}
}
