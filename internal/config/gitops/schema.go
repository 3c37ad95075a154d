package gitops

import (
	"encoding"
	"reflect"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/config/site"
	"github.com/guardyn-edge/guardyn/internal/text/duration"
)

// A schema is a node of a JSON Schema.
type schema = map[string]any

// Schema returns a JSON Schema for one document of a zone file. It covers the keys and the types of
// values, with the spellings of strictyaml.DecodeOptions. Only a Reader validates the values.
func Schema() ([]byte, error) {
	g := schemaGenerator{definitions: schema{}}
	inSite := schemaGenerator{definitions: g.definitions, inSite: true}
	record := anyOf(ofType("string"), g.of(reflect.TypeFor[fileRecord]()))
	origins := inSite.of(reflect.TypeFor[[]string]())
	sections := schema{
		"zone":    ofType("string"),
		"ignore":  g.of(reflect.TypeFor[[]Pattern]()),
		"sites":   mappingOf(anyOf(origins, inSite.of(reflect.TypeFor[site.Config]()))),
		"records": mappingOf(mappingOf(listOf(record))),
	}
	for _, k := range kinds.All() {
		switch {
		case k.Singleton():
			sections[k.Key] = g.of(k.Type)
		case k == kinds.Function.Kind:
			sections[k.Key] = mappingOf(g.of(reflect.TypeFor[fileFunction]()))
		default:
			sections[k.Key] = mappingOf(g.of(k.Type))
		}
	}
	root := objectOf(sections)
	root["$schema"] = "http://json-schema.org/draft-07/schema#" // the draft that most editors support
	root["title"] = "Guardyn zone file"
	root["required"] = []string{"zone"}
	root["definitions"] = g.definitions
	return json.Marshal(root, json.Deterministic(true), jsontext.WithIndent("  "))
}

func ofType(names ...string) schema { return schema{"type": names} }

func anyOf(choices ...schema) schema { return schema{"anyOf": choices} }

func listOf(item schema) schema { return schema{"type": "array", "items": item} }

func mappingOf(value schema) schema { return schema{"type": "object", "additionalProperties": value} }

func objectOf(fields schema) schema {
	return schema{"type": "object", "properties": fields, "additionalProperties": false}
}

type schemaGenerator struct {
	definitions schema
	inSite      bool // see siteOptions
}

func (g schemaGenerator) of(t reflect.Type) schema {
	switch {
	case t.Kind() == reflect.Pointer:
		return g.of(t.Elem())
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return ofType("string", "integer")
	case t.Kind() == reflect.String, t == reflect.TypeFor[[]byte]():
		return ofType("string")
	case t == reflect.TypeFor[[]string]() && g.inSite:
		return anyOf(ofType("string"), listOf(ofType("string")))
	case t.Kind() == reflect.Bool:
		return anyOf(ofType("boolean"), schema{"enum": []string{"yes", "no", "on", "off"}})
	case t.Kind() == reflect.Slice:
		return listOf(g.of(t.Elem()))
	case t.Kind() == reflect.Map:
		return mappingOf(g.of(t.Elem()))
	case t.Kind() == reflect.Struct:
		return g.reference(t)
	}
	return ofType("integer")
}

// reference defines a struct once, and refers to that.
func (g schemaGenerator) reference(t reflect.Type) schema {
	name := t.String()
	if g.inSite {
		name = "sites." + name
	}
	if g.definitions[name] == nil {
		fields := schema{}
		g.definitions[name] = objectOf(fields)
		g.addFields(fields, t)
	}
	return schema{"$ref": "#/definitions/" + name}
}

func (g schemaGenerator) addFields(fields schema, t reflect.Type) {
	for _, f := range reflect.VisibleFields(t) {
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if key == "" || key == "-" { // the fields of an embedded struct follow
			continue
		}
		fields[key] = g.of(f.Type)
		if duration.IsLifetime(key) { // 300 or 5m
			fields[key] = anyOf(g.of(f.Type), ofType("string"))
		}
	}
}
