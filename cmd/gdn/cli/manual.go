package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

// WriteManual writes a man page for each command to dir/man, and shell completions to
// dir/completions.
func WriteManual(dir string) error {
	man, completions := filepath.Join(dir, "man"), filepath.Join(dir, "completions")
	if err := errors.Join(os.MkdirAll(man, 0o755), os.MkdirAll(completions, 0o755)); err != nil {
		return err
	}
	root := newApp(cmdutil.Invocation{}).root()
	return errors.Join(
		writeManPages(man, root),
		root.GenBashCompletionFileV2(filepath.Join(completions, "gdn.bash"), true),
		root.GenZshCompletionFile(filepath.Join(completions, "_gdn")),
		root.GenFishCompletionFile(filepath.Join(completions, "gdn.fish"), true),
		root.GenPowerShellCompletionFileWithDesc(filepath.Join(completions, "gdn.ps1")),
	)
}

func manName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// writeManPages does not use cobra/doc, which reads help as Markdown and would reflow its tables.
func writeManPages(dir string, cmd *cobra.Command) error {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH %s 1 \"\" Guardyn \"Guardyn Manual\"\n.nh\n.ad l\n.SH NAME\n%s \\- %s\n.SH SYNOPSIS\n%s\n",
		strings.ToUpper(manName(cmd)), manName(cmd), roff(cmd.Short), roff(cmd.UseLine()))
	writeManSection(&b, "DESCRIPTION", cmd.Long)
	b.WriteString(".SH OPTIONS\n")
	option := func(f *pflag.Flag) {
		value, usage := pflag.UnquoteUsage(f)
		if f.Shorthand != "" {
			value += ", -" + f.Shorthand + " " + value
		}
		if f.DefValue != "false" && strings.Trim(f.DefValue, "0s[]") != "" {
			usage += " (default " + f.DefValue + ")"
		}
		fmt.Fprintf(&b, ".TP\n\\fB%s\\fR %s\n%s\n", roff("--"+f.Name), roff(value), roff(usage))
	}
	cmd.NonInheritedFlags().VisitAll(option)
	cmd.InheritedFlags().VisitAll(option)
	writeManSection(&b, "EXAMPLES", cmd.Example)
	b.WriteString(".SH SEE ALSO\n")
	link := func(to *cobra.Command) { fmt.Fprintf(&b, ".TP\n.BR %s (1)\n%s\n", manName(to), roff(to.Short)) }
	if cmd.HasParent() {
		link(cmd.Parent())
	}
	for _, child := range cmd.Commands() {
		link(child)
		if err := writeManPages(dir, child); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, manName(cmd)+".1"), []byte(b.String()), 0o644)
}

// writeManSection writes help text, and preserves the layout of its indented lines.
func writeManSection(b *strings.Builder, title, text string) {
	if text == "" {
		return
	}
	fmt.Fprintf(b, ".SH %s\n", title)
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case line == "":
			b.WriteString(".PP\n")
		case line[0] == ' ':
			fmt.Fprintf(b, ".nf\n%s\n.fi\n", roff(line))
		default:
			fmt.Fprintf(b, "%s\n", roff(line))
		}
	}
}

// roff escapes one line of text.
func roff(line string) string {
	line = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "~", `\(ti`).Replace(line)
	if strings.HasPrefix(line, ".") {
		return `\&` + line
	}
	return line
}
