package provider

import (
	"maps"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/terraform-provider-guardyn/internal/session"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// compression is the setting that a zone's first site turns on.
const compression = "compression"

// settings is the item for a zone's settings. It manages compression only if the resource sets it, so
// that it does not undo the default of a site.
type settings struct{ object }

var settingsItem = settings{object{kinds.Settings.Kind}}

func (s settings) describe() itemType {
	t := s.object.describe()
	t.description += " Unless it sets `compression`, it leaves that setting as it is."
	return t
}

// withCompression returns a copy of value in which compression is on.
func withCompression(value fields) fields {
	with := fields{}
	maps.Copy(with, value)
	with[compression] = true
	return with
}

func (s settings) expect(live *session.Live, at address, value fields) (fields, bool, error) {
	current, err := s.read(live, at)
	if err != nil {
		return nil, false, err
	}
	if value[compression] == nil && current[compression] == true {
		value = withCompression(value)
	}
	return s.object.expect(live, at, value)
}

func (s settings) operations(d *session.Draft, at address, before, next fields) ([]client.Operation, error) {
	current, err := s.drafted(d, at)
	if err != nil {
		return nil, err
	}
	if current[compression] != true {
		return s.object.operations(d, at, before, next)
	}
	if before[compression] == nil && next[compression] == nil {
		next = withCompression(next)
	}
	if before == nil && len(current) == 1 {
		before = current // the default of a site is nothing to import
	}
	return s.object.operations(d, at, before, next)
}

func (s settings) drafted(d *session.Draft, at address) (fields, error) {
	live, err := d.Live()
	if err != nil {
		return nil, err
	}
	return s.read(live, at)
}

// defaultCompression returns the operations that turn compression on for a zone's first site.
func (s settings) defaultCompression(d *session.Draft, at address) ([]client.Operation, error) {
	isDefault, err := d.CompressesByDefault()
	if !isDefault || err != nil {
		return nil, err
	}
	current, err := s.drafted(d, at)
	if err != nil || current[compression] == true {
		return nil, err
	}
	before, err := s.encode(at, current)
	if err != nil {
		return nil, err
	}
	after, err := s.encode(at, withCompression(current))
	op := objectOperation(s.key(at), after, false)
	op.If = &client.Precondition{Value: before} // the other settings may belong to someone else
	return []client.Operation{op}, err
}
