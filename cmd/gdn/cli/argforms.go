package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

// Some commands take a zone or a file as an argument, and others as a flag. This file makes each of
// them accept the other form too. The help shows only one.

// addArgumentForms adds the other forms to every command below parent. It reads their usage lines.
func addArgumentForms(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		addArgumentForms(cmd)
		if cmd.Annotations[cmdutil.OnlyGroups] != "" {
			continue
		}
		words := strings.Fields(cmd.Use)[1:]
		addZoneForm(cmd, words)
		addFileForm(cmd, words)
	}
}

func addZoneForm(cmd *cobra.Command, words []string) {
	hasFlag := cmd.Flags().Lookup("zone") != nil
	switch {
	case hasFlag && len(words) == 0:
		// Without a dot, the word is more likely a mistyped subcommand or a stray value.
		cmdutil.AcceptArgumentFor(cmd, "zone", 0, func(word string) bool { return strings.Contains(word, ".") })
	case !hasFlag && len(words) > 0 && namesZone(cmd, words[0]):
		zone := cmd.Flags().String("zone", "", "")
		cmd.Flag("zone").Hidden = true
		cmdutil.RewriteArguments(cmd, func(given []string) ([]string, error) {
			if !cmd.Flags().Changed("zone") {
				return given, nil
			}
			return slices.Concat([]string{*zone}, given), nil
		})
	}
}

// namesZone reports whether a word of the usage line of cmd stands for a zone.
func namesZone(cmd *cobra.Command, word string) bool {
	word = strings.Trim(word, "[{.}]")
	isNameInZoneGroup := word == "NAME" && cmd.Parent().Name() == "zone"
	return word == "ZONE" || isNameInZoneGroup
}

func addFileForm(cmd *cobra.Command, words []string) {
	isFile := func(word string) bool { return word == "FILE" || word == "{FILE" || word == "FILE.wasm" }
	isFlag := func(word string) bool { return strings.Contains(word, "--") }
	at := slices.IndexFunc(words, isFile)
	isArgument := at >= 0 && !slices.ContainsFunc(words[:at], isFlag)
	if !isArgument || cmd.Flags().Lookup("file") != nil {
		return
	}
	file := cmd.Flags().StringP("file", "f", "", "")
	cmd.Flag("file").Hidden = true
	cmdutil.RewriteArguments(cmd, func(given []string) ([]string, error) {
		if !cmd.Flags().Changed("file") {
			return given, nil
		}
		return append(slices.Clone(given), *file), nil
	})
}
