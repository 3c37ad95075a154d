package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/servercmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/doctor"
	"github.com/guardyn-edge/guardyn/edge/alias"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/zone"
)

func (a *Commands) DoctorCommand() *cobra.Command {
	var resolvers []string
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "doctor [ZONE | HOST | URL]",
		Short: "Find out why a zone, a site or the installation does not work",
		Long: fmt.Sprintf(`Follow a visitor's path to a host, or to the first %d sites of a zone: publication, delegation, DS,
address and CAA records, ports, the certificate, the rules and the origin. Each name and path prefix
of a site is requested over HTTP and HTTPS, at every node and every address in DNS. The check reads
the body and follows redirects. It also examines the requests that nodes saw fail in the last hour, and
has the nodes run the zone's checks. With a URL, it checks only that page, and its scripts and styles.

Without an argument, check the database, keys, clocks, nodes, queue of changes and ACME account. That
requires an operator's token. On a server that is only a node, check that node and its control plane.

Each step is ok, warning, failed or skipped. The exit code is 1 if a step failed. If none failed but
an essential one did not pass, the summary says "not confirmed" and the exit code is 0; with --json,
verdict is ok, warning, not_confirmed or failed. A run takes at most %s, and changes nothing.`, doctor.MaxSites, doctor.Timeout),
		Example: `  gdn doctor
  gdn doctor example.com
  gdn doctor https://blog.example.com/post/1
  gdn doctor www.example.com --resolver 192.0.2.53`,
		Args: cmdutil.Args(0, 1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			checker := doctor.Checker{Network: network.FromContext(cmd.Context())}
			if checker.Resolvers, err = alias.ParseServers(resolvers); err != nil {
				return cmdutil.Usagef(cmd, "--resolver: %s", err)
			}
			if home, found := a.OnlyNode(); found && len(args) == 0 {
				return a.diagnoseNode(cmd.Context(), home)
			}
			defer a.Server.NoteClosedServer()
			check := checker.Installation
			if len(args) == 1 {
				name, page, ok := parseDoctorTarget(args[0])
				if !ok {
					return cmdutil.Usagef(cmd, "%q: want a domain name such as www.example.com, or an http or https URL without a password", args[0])
				}
				check = func(ctx context.Context) (*doctor.Report, error) {
					if page != nil {
						return checker.URL(ctx, name, page)
					}
					return checker.Name(ctx, name)
				}
			}
			t, err := a.Target()
			if err != nil {
				return err
			}
			if checker.API, err = a.ClientOf(t); err != nil {
				return err
			}
			if u, err := url.Parse(t.URL); err == nil {
				checker.Local = cmdutil.IsLoopbackURL(u)
			}
			checker.Server = servercmd.DescribeServer(cmd.Context(), t.Dir)
			report, err := check(cmd.Context())
			switch {
			case cmd.Context().Err() != nil:
				return cmd.Context().Err()
			case errors.Is(err, doctor.ErrNotOperator):
				return cmdutil.Hint(err, "run gdn doctor ZONE or gdn doctor HOST; gdn zone list shows your zones")
			case err != nil:
				return err
			}
			return a.printDiagnosis(report)
		},
	})
	cmd.Flags().StringSliceVar(&resolvers, "resolver", nil, "query the recursive resolver at this `ADDRESS` instead of the system's")
	return cmd
}

// parseDoctorTarget parses a name, or a URL whose scheme may be missing. page is nil for a name.
func parseDoctorTarget(text string) (name zone.Name, page *url.URL, ok bool) {
	name, err := zone.ParseOwner(text)
	// The names of a classless reverse zone have a slash (RFC 2317).
	if err == nil && (!strings.Contains(text, "/") || strings.HasSuffix(name.String(), ".arpa")) {
		return name, nil, true
	}
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	if page, err = url.Parse(text); err != nil {
		return name, nil, false
	}
	name, err = zone.ParseName(page.Hostname())
	isHTTP := page.Scheme == "http" || page.Scheme == "https"
	return name, page, err == nil && isHTTP && page.User == nil && !name.IsWildcard()
}

func (a *Commands) printDiagnosis(r *doctor.Report) error {
	if a.JSON {
		out := struct {
			Verdict doctor.Verdict `json:"verdict"`
			*doctor.Report
		}{r.Verdict(), r}
		if err := a.PrintJSON(out); err != nil {
			return err
		}
	} else {
		a.printSteps(r)
	}
	if r.Count(doctor.Failed) > 0 {
		return publishcmd.ExitCode(cmdutil.ExitError)
	}
	return nil
}

// printSteps prints a line for each step, and then one fix, because later failures often follow from
// the first.
func (a *Commands) printSteps(r *doctor.Report) {
	var heading string
	var first *doctor.Step
	for _, s := range r.Steps {
		subject := s.Host
		if subject == "" && r.Zone != "" {
			subject = "zone " + r.Zone
		}
		if subject != heading {
			heading = subject
			a.Printf("%s\n", heading)
		}
		a.Printf("  %-8s %-14s %s\n", string(s.Status), s.Name, s.Observed)
		if s.Fix != "" && (first == nil || s.Status.WorseThan(first.Status)) {
			first = &s
		}
	}
	a.Printf("\n%s\n", r.Summary())
	if first != nil {
		a.Printf("fix (%s): %s\n", strings.TrimSpace(first.Host+first.Path+" "+first.Name), first.Fix)
		for _, command := range first.Commands {
			a.Printf("  %s\n", a.ForThisTarget(command))
		}
	}
}
