package gitops

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/feature"
	"github.com/guardyn-edge/guardyn/zone/kinds"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// compressionKey is the setting that sites turn on in a zone without other proxied records, as
// gdn site add does.
const compressionKey = "compression"

// expandSite returns the records and objects of a site that is alone in its zone.
func expandSite(apex, host zone.Name, c site.Config) (*Zone, error) {
	if err := rejectFileNames(c); err != nil {
		return nil, err
	}
	z := &zone.Zone{Name: apex}
	if _, err := site.Write(z, host, c, site.Options{}); err != nil {
		return nil, err
	}
	parts := &Zone{Name: apex, Records: z.Records, Objects: map[ObjectKey][]byte{}}
	SortRecords(parts.Records, apex)
	if err := parts.addObjects(z, kinds.Pool.Kind, kinds.LoadBalancer.Kind, kinds.TLSHost.Kind); err != nil {
		return nil, err
	}
	return parts, nil
}

// siteOptions lets one string stand for a list with one item.
var siteOptions = func() json.Options {
	usual, _ := json.GetOption(strictyaml.DecodeOptions, json.WithUnmarshalers)
	return json.JoinOptions(strictyaml.DecodeOptions, json.WithUnmarshalers(json.JoinUnmarshalers(usual,
		json.UnmarshalFromFunc(func(d *jsontext.Decoder, list *[]string) error {
			if d.PeekKind() != '"' {
				return errors.ErrUnsupported
			}
			t, err := d.ReadToken()
			*list = []string{t.String()}
			return err
		}))))
}()

// sites expands the sites of a file. It must run after the other sections, whose settings member it
// receives.
func (r *zoneReader) sites(m, settings member) {
	first := site.IsFirst(r.state.Records)
	addresses := map[zone.Name]jsontext.Pointer{}
	for _, record := range slices.Backward(r.state.Records) {
		if record.Type.Proxiable() {
			addresses[record.Name] = r.seen[KeyOf(record)]
		}
	}
	// The certificate of a wildcard site does not count, because it may never be issued.
	explicit := r.state.only(kinds.TLSHost.Kind)
	explicit.IgnoreCertificates = r.state.IgnoreCertificates
	for one := range r.mapping(m.at, m.value) {
		if r.d.err != nil || r.tooManyRecords(one.at) {
			return
		}
		if parts := r.site(one, explicit); parts != nil {
			r.addSite(one, parts, addresses)
		}
	}
	if first && !site.IsFirst(r.state.Records) {
		r.compressByDefault(settings)
	}
}

// site returns the parts of one site, or nil if it is invalid. explicit has the file's own TLS hosts.
func (r *zoneReader) site(m member, explicit *Zone) *Zone {
	host, err := site.ParseHostIn(r.state.Name, m.name)
	if err != nil {
		if !host.IsZero() { // it is valid, but in another domain
			err = fmt.Errorf("%w, or start another zone in this file with the lines --- and zone: DOMAIN", err)
		}
		r.problem(m.at, "site %s: %s", m.name, err)
		return nil
	}
	if !r.fits(kinds.LoadBalancer.Kind, host.String(), m.at, m.value) {
		return nil
	}
	var c site.Config
	var into any = &c
	if kind := m.value.Kind(); kind == '"' || kind == '[' {
		into = &c.Origins
	}
	if err := json.Unmarshal(m.value, into, siteOptions); err != nil {
		if e, ok := errors.AsType[*json.SemanticError](err); ok && e.JSONPointer == "/tls" {
			r.problem(m.at+e.JSONPointer, "site %s: tls: write tls: none for no certificate, or tls: managed or tls: uploaded", m.name)
		} else {
			r.decodeProblem(m.at, err)
		}
		return nil
	}
	r.noteMaintenance(host.String(), m.value)
	if kind := keyKind(m.value, site.HTTPSOnlyKey); kind == 0 || kind == 'n' {
		r.noteDefaultHTTPS(host.String())
	}
	key := ObjectKey{kinds.TLSHost.Kind, host.String()}
	if body, isDefined := r.state.Objects[key]; isDefined && c.TLS != "" {
		var h zone.TLSHost
		if json.Unmarshal(body, &h) == nil && c.TLS != site.TLSOf(h) {
			r.problem(m.at.AppendToken("tls"), "site %s: tls contradicts the TLS host%s; remove one", m.name, r.onLine(r.defined[key]))
		}
		c.TLS = ""
	}
	if c.TLS == site.TLSUploaded && r.state.IgnoreCertificates[host.String()] {
		c.TLS = "" // the upload is not in the file
	}
	parts, err := expandSite(r.state.Name, host, c)
	for _, e := range kinds.Unjoin(err) {
		if of, ok := errors.AsType[*zone.ObjectError](e); ok && of.Object == site.Whole {
			e = of.Err
		}
		r.problem(locate(m, e.Error()), "site %s: %s", m.name, e)
	}
	if parts == nil {
		return nil
	}
	for _, name := range parts.objectNames(kinds.TLSHost.Kind) {
		isDefined := explicit.Objects[ObjectKey{kinds.TLSHost.Kind, name}] != nil
		isRequested := name == host.String() && c.TLS == site.TLSManaged
		if !isDefined && !isRequested && explicit.hasWildcardFor(name) {
			r.noteOptionalTLS(name)
		}
	}
	return parts
}

// addSite adds a site's parts to the zone. addresses locates the address records by name.
func (r *zoneReader) addSite(m member, parts *Zone, addresses map[zone.Name]jsontext.Pointer) {
	for _, record := range parts.Records {
		switch other, clash := addresses[record.Name]; {
		case clash:
			r.problem(m.at, "site %s creates the address record of %s, which is also defined%s; remove one", m.name, record.Name, r.onLine(other))
		case r.state.Ignores(record):
			r.problem(m.at, "site %s: the record of %s matches an ignore pattern; narrow the pattern", m.name, record.Name)
		default:
			addresses[record.Name] = m.at
			r.addRecord(m.at, record)
		}
	}
	for _, k := range kinds.All() {
		for _, name := range parts.objectNames(k) {
			key := ObjectKey{k, name}
			switch other, clash := r.defined[key]; {
			case !clash && r.fits(k, name, m.at, parts.Objects[key]):
				r.state.Objects[key], r.defined[key] = parts.Objects[key], m.at
			case clash && k != kinds.TLSHost.Kind: // an explicit TLS host takes precedence
				r.problem(m.at, "site %s creates %s, which is also defined%s; remove one", m.name, k.Title(name), r.onLine(other))
			}
		}
	}
}

// compressByDefault turns on compression unless the file's settings mention it.
func (r *zoneReader) compressByDefault(settings member) {
	if settings.value.Kind() == '{' {
		for name := range strictyaml.Children(settings.value) {
			if name == compressionKey {
				return
			}
		}
	}
	key := ObjectKey{kinds.Settings.Kind, kinds.SingletonName}
	body, err := key.Kind.JSON.Normalize(key.Name, withField(r.state.Objects[key], compressionKey, "true"))
	if err != nil {
		r.problem(settings.at, "settings: %s", err)
	}
	r.state.Objects[key] = body
}

// withField adds a field to an encoded object that lacks it. value is JSON.
func withField(object []byte, name, value string) []byte {
	body := fmt.Appendf(nil, "{%q:%s", name, value)
	if string(object) != emptyBody {
		body = append(body, ',')
	}
	return append(body, object[1:]...)
}

// splitSites returns the descriptions of the sites that have site options and expand to exactly their
// records and objects, and the zone without those parts.
func (s *Zone) splitSites() (sites map[string]site.Config, rest *Zone, err error) {
	var objects kinds.Batch
	for key, body := range s.Objects {
		if k := key.Kind; k == kinds.LoadBalancer.Kind || k == kinds.Pool.Kind || k == kinds.TLSHost.Kind || k == kinds.Settings.Kind {
			if err := objects.Add(k, key.Name, body); err != nil {
				return nil, nil, fmt.Errorf("decoding %s of %s: %w", k.Title(key.Name), s.Name, err)
			}
		}
	}
	config := &zone.Zone{Name: s.Name}
	objects.ApplyTo(config)
	hosts := slices.DeleteFunc(site.Hosts(config), func(host zone.Name) bool { return !feature.HasSiteOptions(config.LoadBalancers.At(host)) })
	if len(hosts) == 0 {
		return nil, s, nil
	}
	addresses := map[zone.Name][]zone.Record{}
	for _, r := range s.Records {
		if r.Type.Proxiable() {
			addresses[r.Name] = append(addresses[r.Name], r)
		}
	}
	sites, rest = map[string]site.Config{}, new(*s)
	rest.Objects = maps.Clone(s.Objects)
	// Wildcard sites come first, so that the others see the wildcards that the file will define.
	wildcards := slices.DeleteFunc(slices.Clone(hosts), func(host zone.Name) bool { return !host.IsWildcard() })
	others := slices.DeleteFunc(hosts, zone.Name.IsWildcard)
	for _, host := range slices.Concat(wildcards, others) {
		saved, _ := site.Read(config, host)
		c := site.WithoutDefaults(saved)
		if saved.TLS == site.TLSManaged && rest.hasWildcardFor(host.String()) {
			c.TLS = site.TLSManaged // or a new zone would give the site the wildcard
		}
		name, nameErr := site.ParseHostIn(s.Name, host.String())
		parts, err := expandSite(s.Name, host, c)
		if err != nil || nameErr != nil || name != host {
			continue
		}
		for _, other := range c.RedirectFrom {
			if rest.hasWildcardFor(other) { // its own TLS host, if it has one, must be explicit
				delete(parts.Objects, ObjectKey{kinds.TLSHost.Kind, other})
			}
		}
		if rest.takeParts(parts, addresses) {
			sites[host.String()] = c
		}
	}
	rest.Records = slices.DeleteFunc(slices.Clone(s.Records), func(r zone.Record) bool { return r.Type.Proxiable() && addresses[r.Name] == nil })
	if key := (ObjectKey{kinds.Settings.Kind, kinds.SingletonName}); len(sites) > 0 && site.IsFirst(rest.Records) && !config.Settings.Compression {
		rest.Objects[key] = withField(rest.Objects[key], compressionKey, "false")
	}
	return sites, rest, nil
}

// takeParts removes a site's parts from the objects of s and from addresses, if all of them are there.
// A TLS host that differs stays, because it takes precedence over the site's.
func (s *Zone) takeParts(parts *Zone, addresses map[zone.Name][]zone.Record) bool {
	for _, r := range parts.Records {
		if !slices.Equal(addresses[r.Name], []zone.Record{r}) {
			return false
		}
	}
	var same []ObjectKey
	for key, body := range parts.Objects {
		switch saved, exists := s.Objects[key]; {
		case exists && sameObject(key.Kind, saved, body):
			same = append(same, key)
		case !exists || key.Kind != kinds.TLSHost.Kind:
			return false
		}
	}
	for _, r := range parts.Records {
		delete(addresses, r.Name)
	}
	for _, key := range same {
		delete(s.Objects, key)
	}
	return true
}

// sameObject compares an object from any source with one in normal form.
func sameObject(k *kinds.Kind, body, normal []byte) bool {
	if bytes.Equal(body, normal) {
		return true
	}
	body, err := k.JSON.Reencode(body)
	return err == nil && bytes.Equal(body, normal)
}
