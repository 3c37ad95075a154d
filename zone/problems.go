package zone

import (
	"errors"
	"fmt"
)

// ObjectError is a validation error in one object of a zone. [Zone.Normalize] returns them joined.
type ObjectError struct {
	// Object is a readable label, such as "record www A", "pool main" or "settings".
	Object string
	Err    error
}

func (e *ObjectError) Error() string { return e.Object + ": " + e.Err.Error() }

// Unwrap returns the underlying error.
func (e *ObjectError) Unwrap() error { return e.Err }

// maxProblems limits the problems listed in one error. A final line counts the rest.
const maxProblems = 100

// problems collects validation errors.
type problems struct {
	errs []error
	more int
}

// add records err, flattening joined errors. It ignores nil.
func (p *problems) add(err error) {
	switch e := err.(type) {
	case nil:
	case interface{ Unwrap() []error }:
		for _, one := range e.Unwrap() {
			p.add(one)
		}
	default:
		if len(p.errs) < maxProblems {
			p.errs = append(p.errs, err)
		} else {
			p.more++
		}
	}
}

func (p *problems) addf(format string, args ...any) { p.add(fmt.Errorf(format, args...)) }

// in records each error in err, prefixed with part.
func (p *problems) in(part string, err error) {
	var inner problems
	inner.add(err)
	for _, one := range inner.errs {
		p.add(fmt.Errorf("%s: %w", part, one))
	}
	p.more += inner.more
}

// object records each error in err as an ObjectError for the named object.
func (p *problems) object(name string, err error) {
	if err == nil {
		return
	}
	var inner problems
	inner.add(err)
	for _, one := range inner.errs {
		p.add(&ObjectError{name, one})
	}
	p.more += inner.more
}

func (p *problems) err() error {
	if p.more > 0 {
		return errors.Join(append(p.errs[:len(p.errs):len(p.errs)], fmt.Errorf("and %d more problems", p.more))...)
	}
	return errors.Join(p.errs...)
}
