package api

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/internal/httpapi"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/syntax/knownfields"
)

// replacementHeaders are the request headers of a route that uses a replacement.
var replacementHeaders = []string{httpapi.HeaderKnownFields}

// A replacement is a PUT of a whole object that keeps the fields that its client does not know.
type replacement[T any] struct {
	kind string // see knownfields.Released
	get  func() (saved T, revision int64, err error)
	put  func(v T, ifRevision int64) error
}

// knownFields returns the fields of a kind of object that the client knows.
func (c *call) knownFields(kind string) (knownfields.Client, error) {
	if lines := c.r.Header.Values(httpapi.HeaderKnownFields); len(lines) > 0 {
		known, err := knownfields.Parse(strings.Join(lines, ","))
		if err != nil {
			return nil, model.Malformed("", httpapi.HeaderKnownFields, "malformed", "%v", err)
		}
		return knownfields.Client{known}, nil
	}
	if c.r.UserAgent() != httpapi.UserAgent { // other programs remove whatever they omit
		return knownfields.Client{nil}, nil
	}
	released := knownfields.Released(kind)
	if !c.condition.given() { // a whole new object, such as a file, and not an edit of the saved one
		return released.Newest(), nil
	}
	return released, nil
}

// run saves sent. It returns warnings if it had to guess which fields the client knows.
func (r replacement[T]) run(c *call, sent T) ([]model.Problem, error) {
	client, err := c.knownFields(r.kind)
	if err != nil {
		return nil, err
	}
	if client[0].Covers(knownfields.Of(reflect.TypeFor[T]())) {
		return nil, r.put(sent, c.condition.revision)
	}
	for previous := model.Any; ; {
		saved, revision, err := r.get()
		if errors.Is(err, model.ErrNotFound) {
			saved, revision = sent, model.Absent // there is nothing to keep
		} else if err != nil {
			return nil, err
		}
		// The write depends on the revision that was read, so the kept values are never stale.
		readings := knownfields.Readings(sent, saved, client)
		warnings, err := r.putFirstValid(readings, cmp.Or(c.condition.revision, revision))
		overtaken := errors.Is(err, model.ErrConflict) || errors.Is(err, model.ErrExists)
		if !overtaken || c.condition.given() || revision == previous {
			return warnings, err
		}
		previous = revision
	}
}

// putFirstValid saves the first reading that makes a valid object. If there is none, it returns the
// problems of the most likely one.
func (r replacement[T]) putFirstValid(readings []knownfields.Reading[T], ifRevision int64) ([]model.Problem, error) {
	guessed := len(readings) > 1
	var first *model.ProblemsError
	for _, reading := range readings {
		err := r.put(reading.Value, ifRevision)
		if err == nil && guessed {
			return []model.Problem{outdatedClient(reading)}, nil
		}
		invalid, ok := errors.AsType[*model.ProblemsError](err)
		if !ok || !slices.ContainsFunc(invalid.Problems, isMalformed) {
			return nil, err
		}
		first = cmp.Or(first, invalid)
	}
	if readings[0].Kept != nil { // the problems may name a field that the user never sent
		first.Problems = append(first.Problems, outdatedClient(readings[0]))
	}
	return nil, first
}

func isMalformed(p model.Problem) bool { return p.Code == "malformed" }

// outdatedClient names the kept or removed fields that its client may not know.
func outdatedClient[T any](r knownfields.Reading[T]) model.Problem {
	message := fmt.Sprintf("the edit keeps %.500s, which this client may not know; "+
		"to change or remove that, upgrade the client", strings.Join(r.Kept, ", "))
	if r.Removed != nil {
		message = fmt.Sprintf("the edit removes %.500s; if you did not mean that, "+
			"upgrade the client and set it again before you publish", strings.Join(r.Removed, ", "))
	}
	return model.Problem{Code: "client_outdated", Message: message}
}
