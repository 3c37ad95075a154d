package session

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
)

// Create makes a zone and publishes it with only the platform's name servers. A saved zone that is not
// live is reused, and its drafts stay pending.
func (z *Zone) Create(ctx context.Context) ([]Warning, error) {
	api, name := z.session.API, z.Name.String()
	live, err := z.Live(ctx)
	if err != nil {
		return nil, err
	}
	if live.Published {
		return nil, fmt.Errorf("zone %s already exists; import it to manage it", name)
	}
	saved, err := api.Zone(ctx, name)
	missing := IsNotFound(err)
	switch {
	case missing:
		_, err = api.CreateZone(ctx, client.NewZone{Name: name})
	case err == nil && saved.Revision > 1 && !z.session.AcceptRolledBack:
		err = fmt.Errorf("zone %s has saved content that is not published; publish and import it, or delete it. "+
			"If a rollback has removed your zone, set accept_rolled_back = true", name)
	}
	if err != nil {
		return nil, err
	}
	warnings, err := z.publishNew(ctx)
	if err != nil && missing && !errors.Is(err, errUnknown) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
		defer cancel()
		err = errors.Join(err, api.DeleteZone(ctx, name))
	}
	return warnings, err
}

func (z *Zone) publishNew(ctx context.Context) ([]Warning, error) {
	endpoints, err := z.session.API.ZoneEndpoints(ctx, z.Name.String())
	if err != nil {
		return nil, err
	}
	// Any change set publishes a new zone, but it must have an operation. This one changes nothing.
	op := client.Operation{Op: "delete", Name: "_terraform", Type: "TXT"}
	if names := endpoints.PlatformNameServers; len(names) > 0 && slices.Equal(names, endpoints.NameServers) {
		op = client.Operation{Op: "set", Name: "@", Type: "NS"}
		for _, name := range names {
			op.Contents = append(op.Contents, name+".")
		}
	}
	write := func(*Draft) ([]client.Operation, error) { return []client.Operation{op}, nil }
	return z.Publish(ctx, Edit{Title: "zone " + z.Name.String(), Write: write})
}

// Delete removes a zone and publishes the removal. If that is refused, it restores the saved zone, so
// that nobody else publishes the removal by accident.
func (z *Zone) Delete(ctx context.Context) ([]Warning, error) {
	s, name := z.session, z.Name.String()
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	defer z.forget()
	request := client.ApplyRequest{
		Message: s.Message, Scope: &client.Scope{Zones: []string{name}}, Safe: true, AcceptRolledBack: s.AcceptRolledBack,
	}
	if len(s.Accept) > 0 {
		request.Accept = &s.Accept
	}
	steady, cancel := s.Uninterrupted(ctx)
	defer cancel()
	if err := s.API.DeleteZoneAccepting(steady, name, s.Accept); err != nil && !IsNotFound(err) {
		return nil, s.explain(err)
	}
	res, err := whenAdmitted(ctx, func() (*client.ApplyResult, error) { return s.API.Apply(steady, request) })
	var warnings []Warning
	switch {
	case err == nil && res.Change != nil:
		warnings, err = s.await(ctx, res.Change)
	case err != nil && statusOf(err) == 0:
		err = fmt.Errorf("no response to the removal, so %w; see gdn change list --zone %s: %w", errUnknown, name, err)
	}
	if err == nil || errors.Is(err, errUnknown) {
		return warnings, err
	}
	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
	defer cancel()
	if _, undo := s.API.Discard(ctx, name, client.DiscardRequest{}); undo != nil {
		return nil, fmt.Errorf("%w\n\nThe removal is still saved; drop it with gdn discard %s: %w", s.explain(err), name, undo)
	}
	return nil, s.explain(err)
}
