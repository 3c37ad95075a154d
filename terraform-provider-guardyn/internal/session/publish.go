package session

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	// ServeTime limits the wait for nodes to report something that is already published.
	ServeTime = time.Minute
	// cleanupTime limits the requests that follow a timeout or an interruption.
	cleanupTime = 10 * time.Second
	longPoll    = 30 * time.Second
)

// errUnknown marks a change that may still be published.
var errUnknown = errors.New("it may still be published")

// Publish runs operations by the safe path, and waits until the nodes serve them.
func (z *Zone) Publish(ctx context.Context, ops []client.Operation) ([]Warning, error) {
	if len(ops) == 0 {
		return nil, nil
	}
	return z.publishes.do(ctx, ops)
}

func (z *Zone) publish(ctx context.Context, ops []client.Operation, shared bool) *outcome {
	s := z.session
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	defer z.forget()
	res, err := whenAdmitted(ctx, func() (*client.ChangeSetResult, error) {
		return s.API.ChangeZone(ctx, z.Name.String(), client.ChangeSet{
			Operations: ops, Message: s.Message, Accept: s.Accept, AcceptRolledBack: s.AcceptRolledBack,
		})
	})
	var warnings []Warning
	if err == nil {
		warnings, err = s.await(ctx, res.Change)
	} else if statusOf(err) == 0 {
		err = fmt.Errorf("no response to the change, so %w; see gdn change list --zone %s: %w", errUnknown, z.Name, err)
	}
	if shared && refusedForContent(err) {
		return nil
	}
	return &outcome{warnings, s.explain(err)}
}

// refusedForContent reports whether some operation was refused before any node served it. The others
// can then be tried without it. A change that failed a trial is never repeated.
func refusedForContent(err error) bool {
	return slices.Contains([]string{"problems", "precondition_failed", "draft_conflict", "consent_required", "rolled_back"}, codeOf(err)) ||
		slices.Contains([]int{http.StatusForbidden, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity}, statusOf(err))
}

// await follows a change until it is served or has ended. It survives a restart of the control plane.
func (s *Session) await(ctx context.Context, c *client.Change) ([]Warning, error) {
	c, err := s.follow(ctx, c, func(c *client.Change) bool { return c.Done() || c.State == client.ChangePublished })
	if err != nil {
		if c, err = s.abandon(ctx, c, err); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, ServeTime)
	defer cancel()
	c, _ = s.follow(ctx, c, (*client.Change).Done) // the state of c says how far it got
	switch {
	case c.Undone:
		return nil, fmt.Errorf("change %s was published and then undone; see gdn status", c.ID)
	case c.State == client.ChangeServed:
		return nil, nil
	case c.State == client.ChangePublished:
		// An error would taint a resource that exists, and the next apply would delete it.
		return []Warning{{"Not every node serves the change", fmt.Sprintf(
			"Change %s is published, but only %d of %d nodes have reported it. Follow it with: gdn change wait %[1]s", c.ID, c.Serving, c.Nodes)}}, nil
	}
	e := &client.Error{Detail: fmt.Sprintf("change %s ended as %s", c.ID, c.State)}
	if r := c.Reason; r != nil {
		e.Detail, e.Code, e.Errors, e.Effects = e.Detail+": "+r.Message, r.Code, r.Errors, r.Effects
	}
	return nil, e
}

// follow returns the last known state of c, with an error if that is not done.
func (s *Session) follow(ctx context.Context, c *client.Change, done func(*client.Change) bool) (*client.Change, error) {
	for !done(c) {
		next, err := s.API.AwaitChange(ctx, c.ID, c.Seen, longPoll)
		switch status := statusOf(err); {
		case err == nil:
			c = next
		case status/100 == 4 && status != http.StatusTooManyRequests, !wait.Sleep(ctx, time.Second):
			return c, err
		}
	}
	return c, nil
}

// abandon cancels a change that the session stops waiting for, so that it is not published unnoticed.
// It returns the change if that was published in the meantime.
func (s *Session) abandon(ctx context.Context, c *client.Change, cause error) (*client.Change, error) {
	why := cause.Error()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		why = fmt.Sprintf("the provider's timeout of %s passed", s.Timeout)
	}
	if c.Reason != nil {
		why += "; " + c.Reason.Message
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
	defer cancel()
	if now, err := s.API.CancelChange(ctx, c.ID); err == nil && now.State == client.ChangeCancelled {
		return nil, fmt.Errorf("change %s was cancelled while it was queued: %s", c.ID, why)
	}
	if now, err := s.API.Change(ctx, c.ID); err == nil && (now.Done() || now.State == client.ChangePublished) {
		return now, nil
	}
	return nil, fmt.Errorf("stopped waiting for change %s (%s), and %w; follow it with gdn change wait %[1]s", c.ID, why, errUnknown)
}

// explain adds the effects that stopped a change, and the provider's way to proceed.
func (s *Session) explain(err error) error {
	e, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok:
		return err
	case len(e.Effects) > 0:
		return fmt.Errorf("%w\n\n%s", err, describeHarm(e.Effects, s.Accept))
	case e.Code == "rolled_back":
		return fmt.Errorf("%w\n\nA different value needs no consent. With a token that may repeat this one, "+
			"set accept_rolled_back = true in the provider block, or GUARDYN_ACCEPT_ROLLED_BACK=true", err)
	case e.Code == "precondition_failed":
		return fmt.Errorf("%w\n\nTerraform does not overwrite what it has not created. Import the resource to manage it", err)
	}
	return err
}

// describeHarm lists harmful effects and says how to accept them. The advice replaces the present
// setting, so it includes what that has accepted.
func describeHarm(effects []client.ImpactEffect, accepted []string) string {
	ids := slices.Clone(accepted)
	for _, e := range effects {
		if e.Accept != "" {
			ids = append(ids, e.Accept)
		}
	}
	if len(ids) == len(accepted) {
		return describeEffects(effects)
	}
	var quoted []string
	for _, id := range ids {
		quoted = append(quoted, strconv.Quote(id))
	}
	return fmt.Sprintf("%s\n\nIf this is intended, set this in the provider block:\n  accept = [%s]\nor set it for one command:\n  GUARDYN_ACCEPT=%s",
		describeEffects(effects), strings.Join(quoted, ", "), strings.Join(ids, ","))
}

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
	return z.Publish(ctx, []client.Operation{op})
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
	if err := s.API.DeleteZone(ctx, name); err != nil && !IsNotFound(err) {
		return nil, err
	}
	res, err := whenAdmitted(ctx, func() (*client.ApplyResult, error) { return s.API.Apply(ctx, request) })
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
