package sitecmd

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/siteverify"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// siteDirectories fetches the directories of the site under test from the control plane.
func (a *Commands) siteDirectories(ctx context.Context, o *siteverify.Options) ([]siteverify.Directory, error) {
	target, err := a.Target()
	if err != nil {
		return nil, err
	}
	if target.Token == "" {
		return nil, errors.New("no token is set")
	}
	c, err := a.ClientOf(target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	saved, err := c.Site(ctx, o.Host)
	if err != nil {
		return nil, err
	}
	return directoriesOf(saved.Config), nil
}

// directoriesOf returns the directory that holds the files below each prefix. For /static with the
// files /srv/app, that is /srv/app/static, unless the prefix is stripped.
func directoriesOf(config client.SiteConfig) (all []siteverify.Directory) {
	paths := map[string]site.Path{"": site.Root(config)}
	maps.Copy(paths, config.Paths)
	maps.DeleteFunc(paths, func(_ string, p site.Path) bool { return p.Files == "" && len(p.Origins)+len(p.PHP) == 0 })
	prefixes := slices.Sorted(maps.Keys(paths)) // a longer prefix follows a shorter one
	for _, prefix := range prefixes {
		if paths[prefix].Files == "" {
			continue
		}
		d, stripped := siteverify.Directory{Prefix: prefix}, ""
		for _, other := range prefixes {
			switch p := paths[other]; {
			case other != prefix && filename.Within(other, prefix):
				d.Except = append(d.Except, other)
			case !filename.Within(prefix, other):
			case p.Strip:
				stripped = other
			case len(p.Origins) > 0 || p.Fallback != zone.FallbackOrigin: // it inherits no backend
				stripped = ""
			}
		}
		d.Path = paths[prefix].Files + requesttarget.DecodePath(strings.TrimPrefix(prefix, stripped))
		all = append(all, d)
	}
	return all
}
