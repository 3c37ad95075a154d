package fleetcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/seal"
)

func (a *Commands) keysCheckCommand() *cobra.Command {
	return a.JSONFlag(&cobra.Command{
		Use:   "check [KEY]",
		Short: "Check that every node trusts the signing key (requires an operator token)",
		Long: `Check that every node trusts the control plane's signing key, based on each node's latest poll.
To check a new key before rotating to it, pass its key ID or public key as KEY.

The exit code is 1 if any node does not trust the key or has never reported its keys.`,
		Example: `  gdn keys check
  gdn keys check 8f2c1ab30d4e57f9`,
		Args: cmdutil.Args(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var id seal.KeyID
			if len(args) == 1 {
				var err error
				if id, err = keyID(args[0]); err != nil {
					return cmdutil.Usagef(cmd, "%s", err)
				}
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			r, err := c.Keys(cmd.Context())
			if err != nil {
				return err
			}
			if id != "" && id != r.KeyID {
				askFor(r, id)
			} else if r.LiveKeyID != "" && r.LiveKeyID != r.KeyID {
				a.Notef("warning: the live snapshot is signed with key %s; run gdn keys reseal before you remove that key from the nodes\n",
					string(r.LiveKeyID))
			}
			if held := cmdutil.HeldNodes(cmd.Context(), c); held != nil {
				a.Notef("warning: these nodes are on hold: %s\n"+
					"  A hold ends when its node stops trusting the earlier key. Undo the mistake before you remove that key.\n", strings.Join(held, ", "))
			}
			return a.printKeys(r)
		},
	})
}

// keyID parses a key ID or derives one from a public key.
func keyID(text string) (seal.KeyID, error) {
	if len(text) == 16 && strings.Trim(text, "0123456789abcdef") == "" {
		return seal.KeyID(text), nil
	}
	keys, err := seal.ParseTrustedKeys(text)
	if err != nil || len(keys.IDs()) != 1 {
		return "", fmt.Errorf("%q is neither a key id (16 hex digits) nor a public key (64)", text)
	}
	return keys.IDs()[0], nil
}

// askFor recomputes r for the key with the given ID.
func askFor(r *client.KeysReport, id seal.KeyID) {
	r.KeyID, r.Public, r.Missing = id, "", 0
	for i := range r.Nodes {
		n := &r.Nodes[i]
		n.Trusts = slices.Contains(n.TrustedKeys, id)
		if !n.Trusts {
			r.Missing++
		}
	}
}

func (a *Commands) printKeys(r *client.KeysReport) error {
	if a.JSON {
		if err := a.PrintJSON(r); err != nil {
			return err
		}
	} else {
		live := "nothing is published yet"
		switch {
		case r.LiveKeyID == r.KeyID:
			live = "the live snapshot is signed with this key"
		case r.LiveKeyID != "":
			live = "the live snapshot is signed with " + string(r.LiveKeyID)
		}
		a.Printf("key %s; %s\n\n", string(r.KeyID), live)
		t := &cmdutil.Table{Head: []string{"NODE", "TRUSTS IT", "KEYS", "REPORTED"}}
		for _, n := range r.Nodes {
			trusts, keys := "no", make([]string, len(n.TrustedKeys))
			if n.Trusts {
				trusts = "yes"
			}
			for i, k := range n.TrustedKeys {
				keys[i] = string(k)
			}
			t.Row(n.Name, trusts, strings.Join(keys, ","), cmdutil.Moment(n.ReportedAt))
		}
		if err := a.PrintTable(t, nil); err != nil {
			return err
		}
	}
	if r.Missing > 0 {
		verb := "do"
		if r.Missing == 1 {
			verb = "does"
		}
		return cmdutil.Hint(fmt.Errorf("%d of %s %s not trust key %s", r.Missing, cmdutil.Count(len(r.Nodes), "node"), verb, r.KeyID),
			"add the public key to %s on those nodes and restart them, or they will reject snapshots signed with it", cmdutil.EnvPublicKeys)
	}
	return nil
}
