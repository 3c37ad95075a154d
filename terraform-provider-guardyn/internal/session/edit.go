package session

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// Edit is what Terraform does to one resource. Its operations are computed when its batch is sent,
// because they depend on the other edits.
type Edit struct {
	Title string
	// Frees holds the names that the resource gives up, and Claims those that it takes. Edits that
	// hand over a name are published together or not at all.
	Frees, Claims []string
	// Protects means that the edit may keep strangers from other resources of the zone, and Exposes that it
	// may lead requests to a backend. Once one of the first kind has failed, none of the second is published.
	Protects, Exposes bool
	// SignsIn means that the edit changes a live site's sign-in, and Lifts that it changes or removes live
	// rules. The sign-in may replace those rules, so they stay once it has failed.
	SignsIn, Lifts bool
	// Every Remove of a batch runs before every Write. Either may be nil.
	Remove, Write Step
}

// A Step returns the operations that follow those of a draft.
type Step func(*Draft) ([]client.Operation, error)

// abandoned returns the names that the edits free, and that none of them claims.
func abandoned(edits ...Edit) (names []string) {
	claimed := map[string]bool{}
	for _, e := range edits {
		for _, name := range e.Claims {
			claimed[name] = true
		}
	}
	for _, e := range edits {
		for _, name := range e.Frees {
			if !claimed[name] {
				names = append(names, name)
			}
		}
	}
	return names
}

// destinations returns the names that e takes in exchange for others, if it renames its resource.
func (e Edit) destinations() []string {
	if len(abandoned(e)) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(e.Claims), func(name string) bool { return slices.Contains(e.Frees, name) })
}

// conflictError means that a step does not fit the zone as it is now.
type conflictError struct{ error }

// Draft is a change set while it is being computed.
type Draft struct {
	ctx  context.Context
	zone *Zone
	ops  []client.Operation

	result  *Live // the live zone after ops[:applied]; nil until a step needs it
	applied int
	unread  bool // the live zone could not be read
}

// operations returns the change set for some edits.
func (z *Zone) operations(ctx context.Context, edits []Edit) ([]client.Operation, error) {
	var removals, releases, writes []Step
	for _, e := range edits {
		if e.Remove != nil {
			removals = append(removals, z.sparingWritten(e.Remove))
		}
		switch {
		case e.Write == nil:
		case len(e.Frees) > 0: // another write may need the name
			releases = append(releases, e.Write)
		default:
			writes = append(writes, e.Write)
		}
	}
	d := &Draft{ctx: ctx, zone: z}
	for _, step := range slices.Concat(removals, releases, writes) {
		ops, err := step(d)
		if d.unread {
			return nil, err
		}
		if err != nil {
			return nil, conflictError{err}
		}
		d.ops = append(d.ops, ops...)
	}
	return d.ops, nil
}

// Live returns the live zone as the earlier steps leave it. The result is valid until the step returns.
func (d *Draft) Live() (*Live, error) {
	if d.result == nil {
		live, err := d.zone.Live(d.ctx)
		if err != nil {
			d.unread = true
			return nil, err
		}
		content := &gitops.Zone{Name: live.Name, Records: slices.Clone(live.Records), Objects: maps.Clone(live.Objects)}
		d.result = &Live{Zone: content, Published: live.Published, base: live}
	}
	for _, op := range d.ops[d.applied:] {
		if err := d.result.run(op); err != nil {
			return nil, err
		}
	}
	d.applied = len(d.ops)
	gitops.SortRecords(d.result.Records, d.result.Name)
	return d.result, nil
}

// CompressesByDefault reports whether a site that is created now is the zone's first proxied host, and
// the configuration leaves compression open. A site that replaces another one is not the first.
func (d *Draft) CompressesByDefault() (bool, error) {
	live, err := d.Live()
	if err != nil {
		return false, err
	}
	isFirst := site.IsFirst(live.Records) && !d.zone.hadProxiedHost.Load()
	return isFirst && !d.zone.session.SetsCompression(live.Name), nil
}

// run applies an operation that sets or deletes a whole item.
func (l *Live) run(op client.Operation) error {
	if op.Kind == "" {
		return l.replaceRecords(op)
	}
	k, err := kinds.Lookup(op.Kind)
	if err != nil {
		return err
	}
	switch key := (gitops.ObjectKey{Kind: k, Name: op.Name}); {
	case op.Op == "set":
		l.Objects[key] = op.Value
	case k.Singleton():
		l.Objects[key] = []byte("{}")
	default:
		delete(l.Objects, key)
	}
	return nil
}

func (l *Live) replaceRecords(op client.Operation) error {
	name := strings.TrimSuffix(op.Name, ".")
	l.Records = slices.DeleteFunc(l.Records, func(r zone.Record) bool { return r.Name.String() == name && r.Type.String() == op.Type })
	for _, content := range op.Contents {
		text := zone.RecordText{Name: op.Name, Type: op.Type, Content: content, TTL: *op.TTL, ZeroTTL: op.ZeroTTL, Proxied: *op.Proxied}
		r, err := text.Parse(l.Name)
		if err != nil {
			return err
		}
		l.Records = append(l.Records, r)
	}
	return nil
}
