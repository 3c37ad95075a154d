package api

import (
	"cmp"
	_ "embed"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"
)

//go:embed openapi_fields.txt
var fieldsText string

// fieldDocs returns the lines of openapi_fields.txt by key.
var fieldDocs = sync.OnceValue(func() map[string]string {
	docs := map[string]string{}
	for line := range strings.Lines(fieldsText) {
		if keys, text, ok := strings.Cut(strings.TrimSpace(line), ": "); ok && line[0] != '#' {
			for key := range strings.FieldsSeq(keys) {
				docs[key] = text
			}
		}
	}
	return docs
})

// describeFields adds descriptions and enums to the properties that have no doc tag.
func describeFields(schema string, s *huma.Schema) {
	docs := fieldDocs()
	for name, p := range s.Properties {
		if p.Description != "" {
			continue
		}
		text, values, isEnum := strings.Cut(cmp.Or(docs[schema+"."+name], docs[name]), " = ")
		if p.Description = text; !isEnum {
			continue
		}
		p = cmp.Or(p.Items, p)
		for value := range strings.FieldsSeq(values) {
			p.Enum = append(p.Enum, strings.Trim(value, `"`))
		}
	}
}
