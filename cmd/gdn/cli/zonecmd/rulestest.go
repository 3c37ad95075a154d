package zonecmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/zone/ruletest"
)

func (a *Commands) rulesTestCommand() *cobra.Command {
	var file string
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "test ZONE --request FILE",
		Short: "Simulate a request against a zone's saved rules",
		Long: `Simulate a request against a zone's saved rules, including unpublished changes. No origin is
contacted and rate limits are not counted. As on a node, X-Forwarded-For and X-Forwarded-Proto are
honoured only from clients in the zone's trusted_proxies.

FILE describes the request in YAML or JSON. Use - for standard input.

  method: POST                            default GET
  url: https://www.example.com/path?a=1   absolute URL with a host in the zone
  headers: {user-agent: curl/8}           all request headers; those that nodes strip are ignored
  client: 192.0.2.7                       connecting address; default 192.0.2.1
  version: "2"                            1.0, 1.1 (default), 2 or 3
  sni: www.example.com                    HTTPS only; defaults to the host
  tls_version: "1.3"                      HTTPS only; 1.2 or 1.3 (default)`,
		Args: cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if file == "" {
				return cmdutil.Usagef(cmd, "%s needs --request FILE", cmd.CommandPath())
			}
			var in client.RuleTestRequest
			if err := a.ReadYAML(file, &in); err != nil {
				return err
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			outcome, err := c.TestRules(cmd.Context(), args[0], in)
			if err != nil {
				return ruleTestError(err, file)
			}
			if a.JSON {
				return a.PrintJSON(outcome)
			}
			return a.printRuleTest(outcome)
		},
	})
	cmd.Flags().StringVar(&file, "request", "", "YAML `FILE` that describes the request")
	return cmd
}

// ruleTestError attributes a failed simulation to the request file or the zone.
func ruleTestError(err error, file string) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || len(e.Errors) == 0 {
		return err
	}
	problems := make([]error, len(e.Errors))
	for i, p := range e.Errors {
		problems[i] = errors.New(client.Problem{Message: p.Message}.String())
	}
	switch first := e.Errors[0]; first.Code {
	case ruletest.InvalidRequest:
		return fmt.Errorf("%s: %w", file, errors.Join(problems...))
	case ruletest.InvalidRules:
		return fmt.Errorf("%s: %w", first.Zone, errors.Join(problems...))
	}
	return err
}
