package sqlstore

import (
	"strings"

	"github.com/guardyn-edge/guardyn/barrier"
)

// A rollout's Cause shares the column decided_by, as in "coordinator 3 cause=nack". A column of
// its own would raise the schema version, and older members of the cohort could no longer start.
const causeSeparator = " cause="

// decidedBy returns the value of the column decided_by.
func decidedBy(r *barrier.Rollout) string {
	if r.Cause == "" {
		return r.DecidedBy
	}
	return r.DecidedBy + causeSeparator + string(r.Cause)
}

// decidedByColumn scans the column decided_by into DecidedBy and Cause.
type decidedByColumn struct{ to *barrier.Rollout }

func (c decidedByColumn) Scan(v any) error {
	err := column[string]{&c.to.DecidedBy}.Scan(v)
	// An operator's name is free text, and an operator's decision has no Cause.
	if _, operator := c.to.DecidedByOperator(); !operator {
		by, cause, _ := strings.Cut(c.to.DecidedBy, causeSeparator)
		c.to.DecidedBy, c.to.Cause = by, barrier.Cause(cause)
	}
	return err
}
