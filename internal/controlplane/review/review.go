// Package review shows the objects that differ between two versions of a zone, without secrets.
package review

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/guardyn-edge/guardyn/internal/config/gitops"
	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/config/pair"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
)

// Objects returns every difference between two zones of a snapshot. A nil zone is absent.
func Objects(before, after *zone.Zone) ([]plan.ObjectChange, error) {
	before, after = cmp.Or(before, new(zone.Zone)), cmp.Or(after, new(zone.Zone))
	var e encoder
	changes := compare("records", e.records(before.Records), e.records(after.Records))
	old, next := e.fields(*before), e.fields(*after)
	for _, k := range kinds.All() {
		for _, c := range compare(k.ID, e.objects(k, old), e.objects(k, next)) {
			c.Before, c.After = k.JSON.Review(c.Before, c.After)
			changes = append(changes, c)
		}
	}
	changes = append(changes, compare("ceilings", bodies{"": old["ceilings"]}, bodies{"": next["ceilings"]})...)
	return changes, e.err
}

// Edits returns the objects that d saves or deletes. It omits records.
func Edits(d *gitops.Diff) (changes []plan.ObjectChange) {
	for _, put := range slices.Concat(d.Puts, d.Deletes) {
		c := plan.ObjectChange{Kind: put.Kind.ID}
		if !put.Kind.Singleton() {
			c.Name = put.Name
		}
		c.Before, c.After = put.Kind.JSON.Review(put.Before, put.After)
		changes = append(changes, c)
	}
	return changes
}

// bodies holds JSON values by name.
type bodies map[string]jsontext.Value

func compare(kind string, before, after bodies) (changes []plan.ObjectChange) {
	pair.Maps(before, after, strings.Compare, func(name string, _, _ *jsontext.Value) {
		if !bytes.Equal(before[name], after[name]) {
			changes = append(changes, plan.ObjectChange{Kind: kind, Name: name, Before: before[name], After: after[name]})
		}
	})
	return changes
}

// encoder splits zones into JSON values and remembers the first error.
type encoder struct{ err error }

func (e *encoder) encode(v any) jsontext.Value {
	text, err := json.Marshal(v, json.Deterministic(true))
	e.err = cmp.Or(e.err, err)
	return text
}

func (e *encoder) split(object jsontext.Value) (fields bodies) {
	if object != nil {
		e.err = cmp.Or(e.err, json.Unmarshal(object, &fields))
	}
	return fields
}

// fields returns the JSON fields of z, except its records.
func (e *encoder) fields(z zone.Zone) bodies {
	if z.Name.IsZero() {
		return nil
	}
	z.Records = nil
	return e.split(e.encode(z))
}

func (e *encoder) objects(k *kinds.Kind, fields bodies) bodies {
	if k.Singleton() {
		return bodies{"": fields[k.Key]}
	}
	return e.split(fields[k.Key])
}

// records groups records by name and type.
func (e *encoder) records(records []zone.Record) bodies {
	type value struct {
		Content string `json:"content"`
		TTL     uint32 `json:"ttl"`
		Proxied bool   `json:"proxied,omitzero"`
	}
	sets := map[string][]value{}
	for _, r := range records {
		name := r.Name.String() + " " + r.Type.String()
		sets[name] = append(sets[name], value{r.Content, r.EffectiveTTL(), r.Proxied})
	}
	out := make(bodies, len(sets))
	for name, set := range sets {
		out[name] = e.encode(set)
	}
	return out
}
