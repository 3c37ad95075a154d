package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/certfile"
)

// maxCAFile is the maximum size of a context's CA certificates in bytes.
const maxCAFile = 1 << 20

func (a *Commands) LoginCommand() *cobra.Command {
	var caFile string
	cmd := &cobra.Command{
		Use:   "login URL",
		Short: "Save a control plane and a token as the current context",
		Long: `Check a token and save it, with the control plane's URL, as the current context. The context is named
after the host unless you pass --context.

The token is read from --token-file, a prompt or standard input. It is stored unencrypted in
~/.config/guardyn/contexts.json, which only you can read.`,
		Example: "  gdn login https://control.example.com --context production",
		Args:    cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c := cmdutil.SavedContext{URL: strings.TrimRight(args[0], "/")}
			if !strings.Contains(c.URL, "://") {
				c.URL = "https://" + c.URL
			}
			if caFile != "" {
				data, name, err := a.ReadFile(caFile, maxCAFile)
				if err != nil {
					return err
				}
				certs, err := certfile.Certificates(data)
				if err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
				c.CA = string(certfile.Encode(certs))
			}
			return a.login(cmd.Context(), c)
		},
	}
	cmd.Flags().StringVar(&caFile, "ca-file", "", "trust only the CA certificates in this PEM `FILE` for the context")
	return cmd
}

func (a *Commands) login(ctx context.Context, c cmdutil.SavedContext) error {
	// Validate the URL and the CA before prompting.
	if _, err := c.Client(); err != nil {
		return err
	}
	u, err := url.Parse(c.URL)
	if err != nil {
		return err
	}
	if u.Scheme == "http" && !cmdutil.IsLoopbackURL(u) {
		a.Notef("warning: %s is plain HTTP, so the token is sent unencrypted\n", c.URL)
	}
	if c.Token, err = a.loginToken(ctx); err != nil {
		return err
	}
	if c.Token == "" {
		return cmdutil.Hint(errors.New("no token was given"), "create one with gdn token create, and pass it on standard input or with --token-file")
	}
	client, err := c.Client()
	if err != nil {
		return err
	}
	who, err := client.Whoami(ctx)
	if err != nil {
		return cmdutil.Hint(err, "nothing was saved; check the URL and the token, and pass --ca-file for a private CA")
	}
	name := cmp.Or(a.Context, strings.Trim(strings.NewReplacer(":", "-", "[", "", "]", "").Replace(u.Host), "-"))
	if err := a.EditContexts(func(s *cmdutil.SavedContexts) error {
		s.Current = name
		return s.Put(name, c)
	}); err != nil {
		return err
	}
	a.Printf("logged in to %s as %s\n", c.URL, who.Email)
	a.printCurrentContext(name)
	return nil
}

func (a *Commands) loginToken(ctx context.Context) (string, error) {
	if a.TokenFile != "" || a.ReadSecret == nil {
		a.TokenFile = cmp.Or(a.TokenFile, "-")
		return a.FileToken()
	}
	a.Notef("Token: ")
	token, err := a.ReadSecret(ctx)
	a.Notef("\n")
	return strings.TrimSpace(token), err
}

func (a *Commands) printCurrentContext(name string) {
	a.Printf("the current context is %s\n", name)
	for _, variable := range []string{cmdutil.EnvAPIURL, cmdutil.EnvToken, cmdutil.EnvContext} {
		if a.Getenv(variable) != "" {
			a.Notef("warning: %s is set and overrides the current context\n", variable)
		}
	}
}

func (a *Commands) LogoutCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "logout",
		Short: "Delete the current context, or the one in --context, without revoking its token",
		Args:  cmdutil.Args(0, 0),
		RunE: func(*cobra.Command, []string) error {
			return a.removeContext(func(s *cmdutil.SavedContexts) string { return a.Setting(a.Context, cmdutil.EnvContext, s.Current) })
		},
	}
}

// removeContext deletes the context that choose names.
func (a *Commands) removeContext(choose func(*cmdutil.SavedContexts) string) error {
	var name string
	var unselected bool
	err := a.EditContexts(func(s *cmdutil.SavedContexts) error {
		if name = choose(s); name == "" {
			return errors.New("there is no current context; pass --context NAME")
		}
		_, err := s.Get(name)
		if delete(s.Contexts, name); s.Current == name {
			s.Current = ""
		}
		unselected = s.Current == "" && len(s.Contexts) > 0
		return err
	})
	if unselected {
		return a.Confirm(err, "deleted context %s\nselect another with gdn context use NAME; gdn context list shows them", name)
	}
	return a.Confirm(err, "deleted context %s", name)
}

func (a *Commands) ContextCommand() *cobra.Command {
	list := a.JSONFlag(&cobra.Command{
		Use:   "list",
		Short: "List the saved contexts",
		Args:  cmdutil.Args(0, 0),
		RunE: func(*cobra.Command, []string) error {
			saved, err := a.ReadContexts()
			if err != nil {
				return err
			}
			type row struct {
				Name    string `json:"name"`
				Current bool   `json:"current"`
				URL     string `json:"url,omitempty"`
				Data    string `json:"data,omitempty"`
			}
			var rows []row
			t := &cmdutil.Table{Head: []string{"NAME", "CURRENT", "SERVER"}}
			for _, name := range slices.Sorted(maps.Keys(saved.Contexts)) {
				c := saved.Contexts[name]
				rows = append(rows, row{name, name == saved.Current, c.URL, c.Data})
				t.Row(name, cmdutil.Yes(name == saved.Current), cmp.Or(c.URL, fmt.Sprintf("standalone in %s", c.Data)))
			}
			return a.PrintTable(t, rows)
		},
	})
	use := &cobra.Command{
		Use:   "use NAME",
		Short: "Select the context that later commands use",
		Args:  cmdutil.Args(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			err := a.EditContexts(func(s *cmdutil.SavedContexts) error {
				s.Current = args[0]
				_, err := s.Get(args[0])
				return err
			})
			if err == nil {
				a.printCurrentContext(args[0])
			}
			return err
		},
	}
	remove := &cobra.Command{
		Use:   "rm NAME",
		Short: "Delete a context without revoking its token",
		Args:  cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return cmdutil.Usagef(cmd, "the context name is empty")
			}
			return a.removeContext(func(*cmdutil.SavedContexts) string { return args[0] })
		},
	}
	return cmdutil.Group("context", "Switch between saved control planes", list, use, remove)
}
