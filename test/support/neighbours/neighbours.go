// Package neighbours is a seeded source of activity that is unrelated to a change under test, and so
// must not alter its outcome.
//
// Suppose that a test publishes a harmful rule, and calls [Source.Follow]. Another tenant publishes its
// own zone. A colleague appends a rule to the same ruleset, publishes it, and saves one more as a draft.
// Both zones also get dynamic updates.
// After the test's undo, [Source.Verify] checks that the first is still live, and the second only saved.
//
// To add a kind of activity, extend the table in edits.go. The package does not use zonediff, whose
// mistakes it must find.
package neighbours

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
)

// A Platform is where the neighbours work.
type Platform interface {
	// Live and Saved return a zone, which the caller does not modify.
	Live(ctx context.Context, name string) (*zone.Zone, error)
	Saved(ctx context.Context, name string) (*zone.Zone, error)
	// Send returns once e is published, or saved if it is a draft.
	Send(ctx context.Context, e Edit) error
	// Update sends e as a dynamic update, and Answer returns the TXT value that nodes serve for a name.
	Update(ctx context.Context, e Edit) error
	Answer(ctx context.Context, zoneName, name string) (string, error)
}

// An Edit is one request of a neighbour.
type Edit struct {
	Zone  string
	Draft bool
	// Safe asks for the safe path, with any trial and bake. A Platform may ignore it.
	Safe      bool
	Operation client.Operation
	// Member is the record content or list item that the edit adds, if any.
	Member string

	in func(*zone.Zone) bool
}

func (e Edit) String() string {
	op := e.Operation
	return fmt.Sprintf("%s %s%s in %s (%s%s)", op.Name, op.Kind, op.Type, e.Zone, e.Member, []byte(op.Value))
}

// A Source makes edits, and remembers them. It is not safe for concurrent use.
type Source struct {
	platform  Platform
	otherZone string
	random    *rand.Rand
	made      []Edit
	updates   []Edit
}

// New returns a source whose second tenant owns otherZone.
func New(seed uint64, p Platform, otherZone string) *Source {
	return &Source{platform: p, otherZone: otherZone, random: rand.New(rand.NewPCG(seed, 0))}
}

// Elsewhere updates and publishes the other tenant's zone. It can run during any change.
func (s *Source) Elsewhere(ctx context.Context) error {
	return s.perform(ctx, append(s.updatesOf(s.otherZone), s.otherTenant(nil, nil)...))
}

// Follow performs every kind of activity after a change of one zone. before is that zone as it was live.
// It leaves drafts in the zone, which an apply would publish.
func (s *Source) Follow(ctx context.Context, before *zone.Zone) error {
	after, err := s.platform.Live(ctx, before.Name.String())
	if err != nil {
		return err
	}
	var publications, drafts []intent
	for _, activity := range activities {
		for _, i := range activity(s, before, after) {
			if i.draft {
				drafts = append(drafts, i)
			} else {
				publications = append(publications, i)
			}
		}
	}
	s.random.Shuffle(len(publications), func(i, j int) { publications[i], publications[j] = publications[j], publications[i] })
	// Drafts come last, because a change set cannot publish an object that has one.
	// They fold the updates before them, so that the newest version is a fold. The last ones stay in the log.
	zones := []string{before.Name.String(), s.otherZone}
	return s.perform(ctx, slices.Concat(publications, s.updatesOf(zones...), drafts, s.updatesOf(zones...)))
}

// ErrOvertaken is what Platform.Send wraps if an edit's object has changed since it was read.
var ErrOvertaken = errors.New("the object has changed")

func (s *Source) perform(ctx context.Context, intents []intent) error {
	for _, i := range intents {
		err := s.attempt(ctx, i)
		if errors.Is(err, ErrOvertaken) { // by the rollback of the change under test
			err = s.attempt(ctx, i)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Source) attempt(ctx context.Context, i intent) error {
	read := s.platform.Live
	if i.draft {
		read = s.platform.Saved
	}
	z, err := read(ctx, i.zone)
	if err != nil {
		return err
	}
	e := i.edit(z)
	e.Zone, e.Draft, e.Safe = i.zone, i.draft, s.random.IntN(2) == 0
	send, sent := s.platform.Send, &s.made
	if i.update {
		send, sent = s.platform.Update, &s.updates
	}
	if err := send(ctx, e); err != nil {
		return fmt.Errorf("a neighbour cannot edit %s: %w", e, err)
	}
	*sent = append(*sent, e)
	return nil
}

// Verify checks that every edit is still saved, and that it is live unless it is a draft.
func (s *Source) Verify(ctx context.Context) (failed error) {
	live, saved := map[string]*zone.Zone{}, map[string]*zone.Zone{}
	for _, e := range s.made {
		if live[e.Zone] == nil {
			var err error
			if live[e.Zone], err = s.platform.Live(ctx, e.Zone); err != nil {
				return err
			}
			if saved[e.Zone], err = s.platform.Saved(ctx, e.Zone); err != nil {
				return err
			}
		}
		switch isLive := e.in(live[e.Zone]); {
		case !e.in(saved[e.Zone]):
			failed = errors.Join(failed, fmt.Errorf("a neighbour's edit of %s is no longer saved", e))
		case e.Draft && isLive:
			failed = errors.Join(failed, fmt.Errorf("a neighbour's draft of %s was published", e))
		case !e.Draft && !isLive:
			failed = errors.Join(failed, fmt.Errorf("a neighbour's edit of %s is no longer live", e))
		}
	}
	for _, e := range s.updates {
		failed = errors.Join(failed, s.verifyUpdate(ctx, e))
	}
	return failed
}
