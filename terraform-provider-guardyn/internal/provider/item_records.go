package provider

import (
	"errors"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/terraform-provider-guardyn/internal/session"
	"github.com/guardyn-edge/guardyn/zone"
)

// recordSet is the item for all records with one name and type.
type recordSet struct{}

type recordSetValue struct {
	Contents []string `json:"contents"`
	TTL      *uint32  `json:"ttl,omitzero"`
	Proxied  bool     `json:"proxied,omitzero"`
}

func (recordSet) describe() itemType {
	return itemType{
		name: "record_set", description: "All DNS records with one name and type. Changing either is an update in place.",
		keys: []string{"name", "type"}, movesInPlace: true,
		attributes: map[string]schema.Attribute{
			"name":     schema.StringAttribute{Required: true, Description: "The name, relative to the zone or absolute. `@` is the apex."},
			"type":     schema.StringAttribute{Required: true, Description: "The record type, such as `A`."},
			"contents": schema.SetAttribute{Required: true, ElementType: types.StringType, Description: "The values, as in a zone file."},
			"ttl":      schema.Int64Attribute{Optional: true, Description: "The TTL in seconds. The default is 300, and 0 forbids caching."},
			"proxied":  schema.BoolAttribute{Optional: true, Description: "Whether the name resolves to the nodes, which proxy its HTTP requests."},
		},
	}
}

func (recordSet) parseKey(apex zone.Name, key []string) ([]string, error) {
	name, nameErr := zone.ParseOwnerIn(apex, key[0])
	t, typeErr := zone.ParseRRType(key[1])
	return []string{name.String(), t.String()}, errors.Join(nameErr, typeErr)
}

func (recordSet) markAccess(e *session.Edit, _, next fields) { e.Exposes = next["proxied"] == true }

// parse returns the records in normal form.
func (recordSet) parse(at address, value fields) (records []zone.Record, err error) {
	v, err := convert[recordSetValue](value)
	if err != nil {
		return nil, errors.New("ttl must be between 0 and 2147483647 seconds")
	}
	if len(v.Contents) == 0 {
		return nil, errors.New("contents needs at least one value; remove the resource to delete the records")
	}
	text := zone.RecordText{Name: at.key[0] + ".", Type: at.key[1], Proxied: v.Proxied}
	if v.TTL != nil {
		text.TTL, text.ZeroTTL = *v.TTL, *v.TTL == 0
	}
	for _, text.Content = range v.Contents {
		r, err := text.Parse(at.zone)
		if err != nil {
			return nil, err
		}
		records = append(records, r)
	}
	slices.SortFunc(records, zone.Record.Compare)
	return slices.Compact(records), nil
}

func (s recordSet) check(at address, value fields) error {
	_, err := s.parse(at, value)
	return err
}

func (recordSet) records(live *session.Live, at address) []zone.Record {
	name, _ := zone.ParseOwner(at.key[0]) // the address is in normal form
	t, _ := zone.ParseRRType(at.key[1])
	return live.RecordSet(name, t)
}

func (s recordSet) read(live *session.Live, at address) (fields, error) {
	return recordFields(s.records(live, at))
}

func recordFields(records []zone.Record) (fields, error) {
	if len(records) == 0 {
		return nil, nil
	}
	v := recordSetValue{Proxied: records[0].Proxied}
	if first := records[0]; first.TTL != 0 || first.ZeroTTL {
		v.TTL = &first.TTL
	}
	for _, r := range records {
		// A set that is only partly proxied must differ from every configuration.
		if r.Proxied == v.Proxied {
			v.Contents = append(v.Contents, writtenContent(r))
		}
	}
	return convert[fields](v)
}

// writtenContent returns the content of r as input. A target with one label needs the final dot that
// its normal form lacks.
func writtenContent(r zone.Record) string {
	writes := func(content string) bool {
		parsed, err := zone.ParseRecord(r.Name, "@", r.Type.String(), content, 0, false)
		return err == nil && parsed.Content == r.Content
	}
	if writes(r.Content) {
		return r.Content
	}
	words := strings.Split(r.Content, " ")
	for i := range words {
		dotted := slices.Clone(words)
		if dotted[i] += "."; writes(strings.Join(dotted, " ")) {
			return strings.Join(dotted, " ")
		}
	}
	return r.Content
}

func (s recordSet) expect(live *session.Live, at address, value fields) (fields, bool, error) {
	records, err := s.parse(at, value)
	if err != nil {
		return nil, false, err
	}
	normal, err := recordFields(records)
	return normal, slices.Equal(records, s.records(live, at)), err
}

func (recordSet) names(at address, _ fields) []string { return at.key[:1] }

func (s recordSet) operations(_ *session.Draft, at address, before, next fields) (_ []client.Operation, err error) {
	var records []zone.Record
	if next != nil {
		records, err = s.parse(at, next)
	}
	// A new zone can have the platform's name servers, which a configuration must be able to replace.
	apexNS := at.key[0] == at.zone.String() && at.key[1] == zone.TypeNS.String()
	return []client.Operation{recordOperation(at.key[0], at.key[1], records, before == nil && !apexNS)}, err
}

// recordOperation replaces a record set, or deletes it if there are no records.
func recordOperation(name, rrtype string, records []zone.Record, isNew bool) client.Operation {
	op := client.Operation{Op: "delete", Name: name + ".", Type: rrtype, If: mustBeNew(isNew)}
	for _, r := range records {
		op.Op, op.TTL, op.ZeroTTL, op.Proxied = "set", &r.TTL, r.ZeroTTL, &r.Proxied
		op.Contents = append(op.Contents, writtenContent(r))
	}
	return op
}
