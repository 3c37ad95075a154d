package edit

import (
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/memory"
)

// savedCost returns the memory that comparing with saved records takes. They need no parsing.
func savedCost(rows []model.RecordRow) (cost int64) {
	for _, r := range rows {
		cost += savedRecordCost(r)
	}
	return cost
}

func savedRecordCost(r model.RecordRow) int64 { return memory.RecordCost/2 + 4*int64(len(r.Content)) }

// memoryError converts a refused reservation to an error of this package, and returns any other
// error unchanged.
func memoryError(err error) error {
	if large, ok := errors.AsType[*memory.TooLargeError](err); ok {
		return model.Malformed("", "", "memory_exceeded", "the import is too large: %v; "+
			"give the server more memory, or delete records or zones that you no longer need", large)
	}
	if errors.Is(err, memory.ErrBusy) {
		return fmt.Errorf("%w: %w", model.ErrBusy, err)
	}
	return err
}
