package alert

import (
	"context"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// A WarningSource returns problems of the control plane itself. Each has a declared code and a message.
type WarningSource func(context.Context) ([]model.Problem, error)

// AddSource adds to the result of Warnings, and thereby to status, doctor, the metrics and the webhook.
func (v *Surveyor) AddSource(source WarningSource) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sources = append(v.sources, source)
}

// Warnings returns the problems of the control plane itself. They are for operators.
func (v *Surveyor) Warnings(ctx context.Context) (all []model.Problem, err error) {
	v.mu.Lock()
	sources := v.sources
	v.mu.Unlock()
	for _, source := range sources {
		found, sourceErr := source(ctx)
		all = append(all, found...)
		err = errors.Join(err, sourceErr)
	}
	return all, err
}

func (v *Surveyor) surveyControlPlane(ctx context.Context, s *Survey) error {
	warnings, err := v.Warnings(ctx)
	for _, w := range warnings {
		code := problem.Code(w.Code)
		s.found[keyOf("control plane", code)] = Sighting{Problem: newProblem(code, remedy.Target{}, w.Message, time.Time{})}
	}
	return err
}
