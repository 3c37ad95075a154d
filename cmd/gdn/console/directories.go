package console

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
)

// offerDirectories lists the workspace's granted directories next to the fields of f that take one. It
// returns a function that rejects any other, which could be saved but would hold the zone.
func (r *request) offerDirectories(f *form.Form) (check func(), _ error) {
	if !r.can(member) || r.viewed != nil {
		return func() {}, nil
	}
	dirs, err := r.api.Directories(r.ctx)
	if err != nil {
		return nil, err
	}
	fields := slices.DeleteFunc(f.Fields(), func(field *form.Field) bool { return field.Label != filesLabel && field.Label != phpRootLabel })
	for _, field := range fields {
		field.Suggest(dirs.Granted...)
		if len(dirs.Granted) > 0 {
			field.Help += " Granted to the workspace: " + some(dirs.Granted) + "."
		}
	}
	refusal := errors.New("this directory is not granted to the workspace; use a granted one, or " +
		pick(r.can(operator), "grant it on the page Origin grants", "ask an operator for a grant"))
	return func() {
		for _, field := range fields {
			dir := path.Clean(strings.TrimSpace(field.Value))
			isGranted := slices.ContainsFunc(dirs.Granted, func(granted string) bool { return filename.Within(dir, granted) })
			if dirs.NeedsGrant && field.Edited() && path.IsAbs(dir) && !isGranted {
				f.Reject(field.Name, refusal)
			}
		}
	}, nil
}
