package api

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/syntax/knownfields"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
)

// replacementHeaders are the request headers of a route that uses a replacement.
var replacementHeaders = []string{httpapi.HeaderKnownFields}

// A replacement is a PUT of a whole object that keeps the fields that its client does not know.
type replacement[T any] struct {
	get func() (saved T, revision int64, err error)
	put func(v T, ifRevision int64) error
}

// knownFields returns the fields of an object that the client knows.
func (c *call) knownFields() (knownfields.Set, error) {
	lines := c.r.Header.Values(httpapi.HeaderKnownFields)
	if len(lines) > 0 {
		known, err := knownfields.Parse(strings.Join(lines, ","))
		if err != nil {
			return nil, model.Malformed("", httpapi.HeaderKnownFields, "malformed", "%v", err)
		}
		return known, nil
	}
	// Our own clients edit a decoded copy of the object, so this one would remove options unnoticed.
	if c.r.UserAgent() == httpapi.UserAgent {
		return nil, model.Malformed("", httpapi.HeaderKnownFields, "client_outdated",
			"this client is too old to replace the object without removing options that it does not know; upgrade the client")
	}
	return nil, nil // other programs remove whatever they omit
}

// run saves sent.
func (r replacement[T]) run(c *call, sent T) error {
	known, err := c.knownFields()
	if err != nil {
		return err
	}
	if known.Covers(knownfields.Of(reflect.TypeFor[T]())) {
		return r.put(sent, c.condition.revision)
	}
	for previous := model.Any; ; {
		saved, revision, err := r.get()
		if errors.Is(err, model.ErrNotFound) {
			saved, revision = sent, model.Absent // there is nothing to keep
		} else if err != nil {
			return err
		}
		// The write depends on the revision that was read, so the kept values are never stale.
		merged, kept := knownfields.Keep(sent, saved, known)
		err = r.put(merged, cmp.Or(c.condition.revision, revision))
		overtaken := errors.Is(err, model.ErrConflict) || errors.Is(err, model.ErrExists)
		if !overtaken || c.condition.given() || revision == previous {
			return explainKept(err, kept)
		}
		previous = revision
	}
}

// explainKept adds the kept fields to the problems of a malformed object, because those may name a
// field that the user never sent.
func explainKept(err error, kept []string) error {
	invalid, ok := errors.AsType[*model.ProblemsError](err)
	if !ok || len(kept) == 0 || !slices.ContainsFunc(invalid.Problems, isMalformed) {
		return err
	}
	message := fmt.Sprintf("the edit keeps %.500s, which this client does not know; "+
		"to change or remove that, upgrade the client", strings.Join(kept, ", "))
	invalid.Problems = append(invalid.Problems, model.Problem{Code: "client_outdated", Message: message})
	return invalid
}

func isMalformed(p model.Problem) bool { return p.Code == "malformed" }
