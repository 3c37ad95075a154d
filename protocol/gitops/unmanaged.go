package gitops

import (
	"bytes"
	"encoding/json/v2"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/zone"
)

// Limits on a file's ignore patterns.
const (
	maxPatterns      = 100
	maxPatternLength = 255
)

// Pattern selects records by name and, optionally, type.
type Pattern struct {
	// Name is a path.Match pattern for the relative or absolute name. A star also matches dots.
	Name string      `json:"name"`
	Type zone.RRType `json:"type,omitzero"`
}

// Ignores reports whether Spared or a pattern of the zone selects r.
func (s *Zone) Ignores(r zone.Record) bool {
	return s.Spared != nil && s.Spared(r) || slices.ContainsFunc(s.Ignore, func(p Pattern) bool {
		return (p.Type == 0 || p.Type == r.Type) && (p.matches(r.Name.In(s.Name)) || p.matches(r.Name.String()))
	})
}

func (p Pattern) matches(name string) bool {
	// Names can contain slashes (RFC 2317), which a star would not match.
	ok, _ := path.Match(strings.ReplaceAll(p.Name, "/", "~"), strings.ReplaceAll(name, "/", "~"))
	return ok
}

// SetIgnore sets the zone's patterns and drops the records that they select.
func (s *Zone) SetIgnore(patterns []Pattern) {
	s.Ignore = patterns
	s.Records = slices.DeleteFunc(s.Records, s.Ignores)
}

// KeepUnmanaged prepares a file and its saved zone for comparison, so that a sync preserves what
// the file does not manage. It copies secrets and fallback certificates from saved to the file, and
// removes the ignored records from saved.
func (s *Zone) KeepUnmanaged(saved *Zone) (err error) {
	saved.Spared = s.Spared
	saved.SetIgnore(s.Ignore)
	for key, body := range s.Objects {
		if bytes.Equal(body, saved.Objects[key]) { // it has all that it could inherit
			continue
		}
		if s.Objects[key], err = key.Kind.JSON.Inherit(body, saved.Objects[key]); err != nil {
			return err
		}
	}
	return nil
}

// ignore decodes the patterns. It must run before the records are decoded.
func (r *zoneReader) ignore(m member) {
	count := 0
	for item := range r.sequence(m.at, m.value) {
		if count++; count > maxPatterns {
			r.problem(m.at, "ignore has too many patterns; the limit is %d", maxPatterns)
			return
		}
		at := item.at
		var p Pattern
		if err := json.Unmarshal(item.value, &p, json.RejectUnknownMembers(true)); err != nil {
			r.decodeProblem(at, err)
			continue
		}
		p.Name = strings.ToLower(strings.TrimSuffix(p.Name, "."))
		nonASCII := strings.ContainsFunc(p.Name, func(c rune) bool { return c <= ' ' || c > '~' })
		if _, err := path.Match(p.Name, ""); err != nil || p.Name == "" || len(p.Name) > maxPatternLength || nonASCII {
			r.problem(at, "ignore: name must be an ASCII pattern of 1 to %d bytes, such as _acme-challenge*", maxPatternLength)
			continue
		}
		r.state.Ignore = append(r.state.Ignore, p)
	}
}

// IgnoreLike makes s ignore the same records, certificates and origins as its YAML file. It skips what is
// invalid.
func (s *Zone) IgnoreLike(file []byte) {
	if !bytes.Contains(file, []byte("ignore")) {
		return
	}
	y := strictyaml.ReadLimited(file, maxFileValues, maxExpansion)
	if len(y.Problems()) > 0 {
		return
	}
	r := zoneReader{d: new(Reader), state: &Zone{Name: s.Name, Objects: s.Objects}}
	for m := range r.mapping("", y.Text()) {
		switch m.name {
		case "ignore":
			r.ignore(m)
		case IgnoreCertificatesKey:
			r.ignoreCertificates(m)
		case IgnoreOriginsKey:
			r.ignoreOrigins(m)
		}
	}
	s.SetIgnore(r.state.Ignore)
	s.IgnoreCertificates = r.state.IgnoreCertificates
	s.IgnoreOrigins = r.state.IgnoreOrigins
}
