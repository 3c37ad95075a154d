package zone

import (
	"reflect"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
)

func TestEveryFieldOfSettingsHasOneRow(t *testing.T) {
	rows := map[string]int{}
	for _, s := range settings.All() {
		rows[s.Key]++
	}
	for prefix, of := range map[string]reflect.Type{"": reflect.TypeFor[Settings](), "soa.": reflect.TypeFor[SOA]()} {
		for f := range of.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if key := prefix + name; key != "soa" && rows[key] != 1 {
				t.Errorf("internal/syntax/settings/table.go has %d rows for %s", rows[key], key)
			}
		}
	}
}

func TestTheTableOfSettingsHasTheRealDefaults(t *testing.T) {
	for _, row := range textSettings() {
		if row.Entry != "" {
			continue
		}
		var s Settings
		shown, _ := row.text(&s)
		if row.Default != "" && shown != byDefault && shown != row.Default {
			t.Errorf("%s: the table says %s, but the default is %s", row.Key, row.Default, shown)
		}
		if err := s.Set(row.Key, shown); err != nil || !reflect.DeepEqual(s, Settings{}) {
			t.Errorf("%s=%s gives %+v, %v; want the defaults", row.Key, shown, s, err)
		}
	}
}
