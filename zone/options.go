package zone

import (
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
)

// checkRanges checks the plain options of the site or prefix that owner points to. Unlike a pool, it
// keeps a value that equals the default, because released snapshots do.
func checkRanges(bad *problems, scope settings.Scope, owner any) {
	for row := range settings.Plain(scope) {
		checkRange(bad, row.Key, row, owner)
	}
}

func checkRange(bad *problems, key string, row *settings.Setting, owner any) {
	if v := row.Of(owner); !row.InRange(v) {
		bad.addf("%s %v is not in the range from %s to %s", strings.ReplaceAll(key, ".", ": "), v, row.Min, row.Max)
	}
}

// normalizeOptions checks the plain options of p, and sets their defaults to zero. Problems name each
// key without parent.
func (p *Pool) normalizeOptions(bad *problems, parent string) {
	for row := range settings.Plain(settings.Pool) {
		v := row.Of(p)
		if v.IsZero() {
			continue
		}
		checkRange(bad, strings.TrimPrefix(row.Key, parent), row, p)
		if row.Text(settings.Pool, p) == row.Default {
			v.SetZero()
		}
	}
}
