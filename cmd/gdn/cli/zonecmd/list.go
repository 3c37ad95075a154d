package zonecmd

import (
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

// readList reads a list from YAML, JSON or a plain file of addresses.
func (a *Commands) readList(path string, l *zone.List) error {
	data, name, err := a.ReadText(path, cmdutil.MaxYAML)
	if err != nil {
		return err
	}
	text := string(data)
	if !zoneimport.IsPlainList(text) {
		return cmdutil.DecodeYAML(data, name, l)
	}
	items, problems := zoneimport.ParseList(text)
	switch {
	case len(items) > 0:
		*l = zone.List{Kind: zone.ListIP, Items: items}
		return cmdutil.YAMLError(name, problems)
	case len(problems) > 0 && strings.Contains(text, "\x00"): // YAML would not help
		return cmdutil.YAMLError(name, problems[:1])
	case len(problems) > 0:
		return cmdutil.Hint(cmdutil.YAMLError(name, problems[:1]), "for host names or strings, write YAML with the fields kind and items")
	}
	// A failed download must not empty a block list.
	return cmdutil.Hint(fmt.Errorf("%s: the file is empty or has only comments", name), "to empty a list, write {kind: ip, items: []}")
}
