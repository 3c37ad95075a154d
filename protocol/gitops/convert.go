package gitops

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// FromConfig returns the records and objects of z.
func FromConfig(z *zone.Zone) (*Zone, error) {
	out := NewZone(z.Name)
	out.Records = slices.Clone(z.Records)
	SortRecords(out.Records, z.Name)
	if err := out.addObjects(z, kinds.All()...); err != nil {
		return nil, err
	}
	return out, nil
}

// addObjects adds the objects of some kinds.
func (s *Zone) addObjects(from *zone.Zone, some ...*kinds.Kind) error {
	for _, k := range some {
		err := k.Field.Encode(from, func(name string, body []byte) { s.Objects[ObjectKey{k, name}] = body })
		if err != nil {
			return fmt.Errorf("encoding zone %s: %w", from.Name, err)
		}
	}
	return nil
}

// Config is the inverse of FromConfig. The result has no ceilings.
func (s *Zone) Config() (*zone.Zone, error) { return s.ConfigBeside(nil) }

// ConfigBeside is like Config, but decodes only the objects that differ from those of known, which may be nil.
func (s *Zone) ConfigBeside(known *zone.Zone) (*zone.Zone, error) {
	z := &zone.Zone{ID: s.ID, Name: s.Name, Records: s.Records}
	objects := kinds.Batch{Known: known}
	for key, body := range s.Objects {
		if err := objects.Add(key.Kind, key.Name, body); err != nil {
			return nil, fmt.Errorf("decoding %s of %s: %w", key.Kind.Title(key.Name), s.Name, err)
		}
	}
	objects.ApplyTo(z)
	return z, nil
}
