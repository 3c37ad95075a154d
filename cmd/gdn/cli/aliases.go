package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

// synonyms lists the verbs that are interchangeable in every group of commands.
var synonyms = [][]string{{"add", "create"}, {"rm", "delete", "remove"}, {"list", "ls"}, {"show", "get"}}

// addSynonyms gives each command below parent the synonyms of its names as aliases.
func addSynonyms(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		addSynonyms(cmd)
		if cmd.Annotations[cmdutil.OnlyGroups] != "" { // gdn list is a noun
			continue
		}
		named := func(verb string) bool { return cmd.Name() == verb || cmd.HasAlias(verb) }
		for _, verbs := range synonyms {
			if slices.ContainsFunc(verbs, named) {
				cmd.Aliases = append(cmd.Aliases, slices.DeleteFunc(slices.Clone(verbs), named)...)
			}
		}
	}
}
