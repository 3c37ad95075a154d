package sitecmd

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

func errorPageOption() *siteOption {
	return &siteOption{
		name: "error-page", scope: siteOnly, keyed: true, load: loadErrorPage,
		usage: "replace one of the node's error pages with HTML, as `STATUS=FILE`; nodes read a file of the site's directory, such as /404.html, from there; repeatable",
		unset: func(t *siteTarget, status string) error { return removeKey(t.config.ErrorPages, status) },
	}
}

// loadErrorPage saves the content of a file. For a file of the site's directory it saves the path
// instead, so that each release brings its own page.
func loadErrorPage(in *optionInput, value string) (siteEdit, error) {
	status, file, ok := strings.Cut(value, "=")
	if !ok || file == "" {
		return nil, cmdutil.Usagef(in.cmd, "write STATUS=FILE, such as 502=unavailable.html")
	}
	html, readErr := in.file(file)
	absolute, err := filepath.Abs(file)
	return func(t *siteTarget) error {
		dir := cmp.Or(in.flags.directory(), t.path.Files)
		page, below := html, strings.TrimPrefix(absolute, dir)
		switch {
		case dir != "" && filename.Within(absolute, dir) && balancer.IsErrorFile(below):
			page = below
		case dir != "" && errors.Is(readErr, fs.ErrNotExist) && balancer.IsErrorFile(file):
			page = file
		case readErr != nil:
			return readErr
		}
		putKey(&t.config.ErrorPages, status, page)
		return nil
	}, err
}

// directory returns the value of --files for the whole site, or "".
func (f siteFlags) directory() (dir string) {
	for _, flag := range f {
		if flag.startsPath() {
			break
		}
		if flag.option.name == "files" && !flag.unset {
			dir = path.Clean(flag.value)
		}
	}
	return dir
}
