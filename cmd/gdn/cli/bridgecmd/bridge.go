// Package bridgecmd has gdn bridge, which runs a bridge and changes its document.
package bridgecmd

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/admin"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
)

// Commands builds and runs the commands of this package.
type Commands struct{ *cmdutil.Invocation }

// defaultBridgeURL is the default address of a bridge's admin API.
const defaultBridgeURL = "http://127.0.0.1:9190"

func (a *Commands) BridgeCommand() *cobra.Command {
	cmd := a.bridgeRunCommand()
	cmd.AddCommand(a.bridgeValidateCommand(), a.bridgePlanCommand(), a.bridgePutCommand(), a.bridgeStatusCommand(), a.bridgeMigrateCommand())
	cmd.AddCommand(a.bridgeResendCommand(), a.bridgeExportCommand(), a.bridgeAbortCommand(), a.bridgeUndoCommand())
	return cmd
}

// readDocument reads and parses a bridge document. The error lists every problem with its line
// number.
func (a *Commands) readDocument(path string, parse func([]byte) (*document.Document, error)) ([]byte, *document.Document, error) {
	data, name, err := a.ReadFile(path, document.MaxBytes)
	if err != nil {
		return nil, nil, err
	}
	d, err := parse(data)
	return data, d, documentError(name, err)
}

// documentError formats a document's validation errors as FILE:LINE: message.
func documentError(name string, err error) error {
	invalid, ok := errors.AsType[*document.Error](err)
	if !ok {
		return err
	}
	lines := make([]string, len(invalid.Problems))
	for i, p := range invalid.Problems {
		if lines[i] = fmt.Sprintf("%s:%d: %s", name, p.Line, p.Message); p.Line == 0 {
			lines[i] = name + ": " + p.Message
		}
	}
	return &cmdutil.LineErrors{Summary: fmt.Sprintf("%s: %s", name, cmdutil.Count(len(lines), "problem")), Lines: lines}
}

func (a *Commands) bridgeValidateCommand() *cobra.Command {
	var p document.Process
	var member, rolloutStore, leaseStore string
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "validate FILE",
		Short: "Validate a bridge document and print its digest",
		Long: `Validate a bridge document and print its digest. All problems are reported together.

The digest depends only on the content. Reformatting, reordering, writing out defaults or changing
the version does not affect it. Pass it to gdn bridge --baseline-digest.

Settings that can lose, delay or duplicate messages cause warnings, which do not affect the exit status.

Add --member-id and the store flags to check that a particular member could run the document.`,
		Args: cmdutil.Args(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			parse := document.Parse
			if p = (document.Process{MemberID: member, RolloutStore: rolloutStore != "", LeaseStore: leaseStore != ""}); p != (document.Process{}) {
				parse = func(b []byte) (*document.Document, error) { return document.ParseFor(b, p) }
			}
			_, d, err := a.readDocument(args[0], parse)
			if err != nil {
				return err
			}
			rung, warnings := host.RungOf(d), d.WarningsFor(p)
			if a.JSON {
				return a.PrintJSON(struct {
					Version  uint64             `json:"version"`
					Digest   document.Digest    `json:"digest"`
					Rung     host.Rung          `json:"rung"`
					Sessions int                `json:"sessions"`
					Routes   int                `json:"routes"`
					Warnings []document.Warning `json:"warnings,omitempty"`
				}{d.Version, d.Digest(), rung, len(d.Sessions), len(d.Routes), warnings})
			}
			for _, w := range warnings {
				a.Notef("warning: %s: %s\n", w.Path, w.Message)
			}
			a.Printf("version %d, %s: %s, %s\n%s\n", int64(d.Version), string(rung), cmdutil.Count(len(d.Sessions), "session"), cmdutil.Count(len(d.Routes), "route"), string(d.Digest()))
			return nil
		},
	})
	cmd.Flags().StringVar(&member, "member-id", "", "`ID` of the member that would run the document")
	cmd.Flags().StringVar(&rolloutStore, "rollout-store", "", "`URL` of the rollout store that the member "+
		"given by --member-id would use")
	cmd.Flags().StringVar(&leaseStore, "lease-store", "", "`URL` of the lease store that the member "+
		"given by --member-id would use")
	return cmd
}

// bridgeClient returns a client for a bridge member's admin API.
func (a *Commands) bridgeClient(url string) (*admin.Client, error) {
	token := a.Getenv(cmdutil.EnvBridgeToken)
	if a.TokenFile != "" {
		var err error
		if token, err = a.FileToken(); err != nil {
			return nil, err
		}
	}
	return admin.NewClient(a.Setting(url, cmdutil.EnvBridgeURL, localhost.Default(defaultBridgeURL)), token, nil)
}

// bridgeURLFlag adds the --url flag to cmd.
func bridgeURLFlag(cmd *cobra.Command, url *string) *cobra.Command {
	cmd.Flags().StringVar(url, "url", "", "`URL` of a member's admin API (default $"+cmdutil.EnvBridgeURL+", else "+defaultBridgeURL+")")
	return cmd
}

func (a *Commands) bridgePlanCommand() *cobra.Command {
	var url, against string
	cmd := bridgeURLFlag(a.JSONFlag(&cobra.Command{
		Use:   "plan FILE [--against FILE]",
		Short: "Preview a change and the sessions and routes it would restart",
		Long: `Show how a change can be applied and which sessions and routes it would restart, without applying it.
FILE is compared with a member's running configuration, or with the file given by --against.
The member also replays its recent messages through the changed routes, and connects to new addresses.`,
		Args: cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			data, next, err := a.readDocument(args[0], document.Parse)
			if err != nil {
				return err
			}
			var p host.Plan
			if against != "" {
				_, old, err := a.readDocument(against, document.Parse)
				if err != nil {
					return err
				}
				p = host.PlanChange(old, next)
			} else {
				c, err := a.bridgeClient(url)
				if err != nil {
					return err
				}
				if p, err = c.Plan(cmd.Context(), data); err != nil {
					return bridgeError(err)
				}
			}
			if a.JSON {
				return a.PrintJSON(p)
			}
			a.printBridgePlan(p)
			return nil
		},
	}), &url)
	cmd.Flags().StringVar(&against, "against", "", "compare with `FILE` instead of the running configuration")
	return cmd
}

func (a *Commands) printBridgeFields(fields []document.FieldChange) {
	for _, f := range fields {
		mark := "~"
		switch {
		case f.Class == document.Replacement:
			mark = "!"
		case f.From == nil:
			mark = "+"
		case f.To == nil:
			mark = "-"
		}
		a.Printf("  %s %s", mark, f.Path)
		only := string(f.From) + string(f.To)
		_, field, _ := strings.Cut(f.Path, ".")
		switch {
		case f.From != nil && f.To != nil:
			a.Printf("  %s → %s", string(f.From), string(f.To))
		case only != strconv.Quote(field): // the value of a whole session or route is its ID
			a.Printf("  %s", only)
		}
		a.Printf("\n")
		if f.Why != "" {
			a.Printf("      %s\n", f.Why)
		}
	}
	if len(fields) > 0 {
		a.Printf("\n")
	}
}

func (a *Commands) printBridgePlan(p host.Plan) {
	a.printBridgeFields(p.Change.Fields)
	for _, u := range []struct {
		name string
		of   document.Units
	}{{"sessions", p.Change.Sessions}, {"routes", p.Change.Routes}} {
		var parts []string
		for _, x := range []struct {
			verb string
			ids  []string
		}{{"start", u.of.Start}, {"stop", u.of.Stop}, {"restart", u.of.Restart}} {
			if len(x.ids) > 0 {
				parts = append(parts, x.verb+" "+strings.Join(x.ids, ", "))
			}
		}
		if u.of.Keep > 0 {
			parts = append(parts, fmt.Sprintf("%d unchanged", u.of.Keep))
		}
		if len(parts) > 0 {
			a.Printf("%-9s  %s\n", u.name, strings.Join(parts, "; "))
		}
	}
	a.Printf("%-9s  %s\n", "class", string(p.Change.Class))
	a.Printf("%-9s  %s\n", "then", p.How)
	for _, w := range p.Warnings {
		a.Notef("warning: %s: %s\n", w.Path, w.Message)
	}
	a.printBridgeFindings(p.Findings)
}

func (a *Commands) printBridgeFindings(found bridge.Findings) {
	for _, note := range found.Notes {
		a.Notef("note: %s\n", note)
	}
	for _, problem := range found.Problems {
		a.Notef("warning: %s\n", problem)
	}
}

func (a *Commands) bridgePutCommand() *cobra.Command {
	var url, match string
	var accepted []string
	var create, replacement, waiting bool
	var timeout time.Duration
	cmd := bridgeURLFlag(a.JSONFlag(&cobra.Command{
		Use:   "put FILE",
		Short: "Save and apply a document through a running member",
		Long: `Save a document to a running member's configuration source. The member applies it or starts a
coordinated rollout. The document is rejected if it is invalid, cannot be applied to a running
bridge, or fails to build on the member. A single bridge also rejects one that would lose its recent
messages.

The version in FILE must match the stored version, which prevents overwriting a concurrent change.
The document is saved with the next version number.

If a check stops an intended change, the error has the command that accepts the finding. In a cohort,
that needs --wait.
Use --for-replacement for changes that require a new cohort. gdn bridge plan identifies them.` + bridgeExitHelp,
		Args: cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			data, d, err := a.readDocument(args[0], document.Parse)
			if err != nil {
				return err
			}
			c, err := a.bridgeClient(url)
			if err != nil {
				return err
			}
			switch {
			case create && match != "":
				return cmdutil.Usagef(cmd, "--create and --if-match cannot be used together")
			case waiting && replacement:
				return cmdutil.Usagef(cmd, "--wait and --for-replacement cannot be used together")
			case !waiting && cmd.Flags().Changed("timeout"):
				return cmdutil.Usagef(cmd, "--timeout needs --wait")
			case match == "" && !create:
				match = fmt.Sprintf("%q", fmt.Sprint(d.Version))
			}
			out, err := c.PutAccepting(cmd.Context(), data, match, replacement, accepted)
			if p, ok := errors.AsType[*admin.Problem](err); ok && len(p.Acceptable) > 0 {
				return a.hintAccept(p, p.Acceptable, nil, nil)
			}
			if err != nil && cmd.Flags().Changed("if-match") {
				return bridgeError(err)
			}
			if err != nil {
				return fileVersionError(err, d.Version)
			}
			return a.reportSaved(cmd.Context(), c, out, savedOptions{wait: waiting, timeout: timeout, forReplacement: replacement})
		},
	}), &url)
	cmd.Flags().StringVar(&match, "if-match", "", "require the stored document to have this `ETAG`, or * for any "+
		"(default: the file's version)")
	cmd.Flags().StringSliceVar(&accepted, "accept", nil, "accept the finding with this `ID` for this change only; can be repeated")
	cmd.Flags().BoolVar(&create, "create", false, "create the first document, at version 1")
	cmd.Flags().BoolVar(&replacement, "for-replacement", false, "save a change that cannot be applied live, "+
		"for a new cohort to load at startup")
	bridgeWaitFlags(cmd, &waiting, &timeout)
	return cmd
}

// fileVersionError is like bridgeError, but describes a conflict in terms of the file's version.
func fileVersionError(err error, version uint64) error {
	p, ok := errors.AsType[*admin.Problem](err)
	if !ok || p.Code != "version_changed" || p.Version == nil {
		return bridgeError(err)
	}
	p.Detail = fmt.Sprintf("the file has version %d, but the stored document has version %d", version, *p.Version)
	return cmdutil.Hint(p, "each save raises the version: merge any changes that others have saved, then set version: %d in the file", *p.Version)
}

// bridgeError adds a hint to an error from a member's admin API.
func bridgeError(err error) error {
	p, ok := errors.AsType[*admin.Problem](err)
	if !ok {
		return cmdutil.Hint(err, "is a bridge running there? Start one with gdn bridge, or set %s or --url", cmdutil.EnvBridgeURL)
	}
	switch p.Code {
	case "unauthorized", "no_token":
		return cmdutil.Hint(err, "set %s or --token-file to the token that the bridge was started with", cmdutil.EnvBridgeToken)
	case "version_changed":
		return cmdutil.Hint(err, "version %d was saved concurrently; merge your changes into it and try again", *p.Version)
	case "missing":
		return cmdutil.Hint(err, "run gdn bridge put --create to save the first document")
	case "rollout_open":
		return cmdutil.Hint(err, "try again when the rollout has finished; gdn bridge status shows its progress, and gdn bridge abort ends it")
	case "no_rollout":
		return cmdutil.Hint(err, "gdn bridge undo takes back a change that has finished")
	}
	return err
}
