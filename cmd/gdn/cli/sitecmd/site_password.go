package sitecmd

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/zone/password"
)

func (a *Commands) hashPasswordCommand() *cobra.Command {
	return a.JSONFlag(&cobra.Command{
		Use:   "hash-password",
		Short: "Print the bcrypt hash of a password, for the users of a site in a file",
		Long: `Print the bcrypt hash of a password, for the users of a site in a file. The password comes from a
prompt, or from the first line of standard input if that is not a terminal. It can have up to 72 bytes.`,
		Example: "  gdn site hash-password < password.txt",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdutil.Usagef(cmd, "the password is read from a prompt or standard input, never from an argument")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			hash, err := (&optionInput{Commands: a, cmd: cmd}).hashPassword("Password")
			switch {
			case err != nil:
				return err
			case a.JSON:
				return a.PrintJSON(map[string]string{"hash": hash})
			}
			a.Printf("%s\n", hash)
			return nil
		},
	})
}

// A siteUser is the value of --user.
type siteUser struct {
	name, password, hash string
	// keepsHash leaves a hash of the same password in place. Hashes are salted, so a repeated command
	// would otherwise publish a new version.
	keepsHash bool
}

func addUser(t *siteTarget, u siteUser) {
	if !u.keepsHash || !password.Matches(t.auth().Users[u.name], u.password) {
		putKey(&t.auth().Users, u.name, u.hash)
	}
}

// user returns the named user with the next password.
func (in *optionInput) user(name string) (siteUser, error) {
	if name == "" || strings.Contains(name, ":") {
		return siteUser{}, cmdutil.Usagef(in.cmd, "give only the user's name; the password is read from a prompt or standard input")
	}
	plain, err := in.password("Password for " + name)
	if err != nil {
		return siteUser{}, err
	}
	hash, err := password.Hash(plain)
	return siteUser{name: name, password: plain, hash: hash, keepsHash: in.Now}, err
}

func (in *optionInput) hashPassword(prompt string) (string, error) {
	plain, err := in.password(prompt)
	if err != nil {
		return "", err
	}
	return password.Hash(plain)
}

// password prompts twice on a terminal. Otherwise it returns the next line of standard input.
func (in *optionInput) password(prompt string) (string, error) {
	if in.ReadSecret == nil {
		return in.nextLine()
	}
	var typed [2]string
	for i, label := range []string{prompt, "Repeat it"} {
		var err error
		in.Notef("%s: ", label)
		typed[i], err = in.ReadSecret(in.cmd.Context())
		if in.Notef("\n"); err != nil {
			return "", err
		}
	}
	if typed[0] != typed[1] {
		return "", errors.New("the passwords differ; try again")
	}
	return typed[0], nil
}

func (in *optionInput) nextLine() (string, error) {
	if in.passwords == nil {
		text, _, err := in.ReadLines("-", maxSiteFile)
		if err != nil {
			return "", err
		}
		in.passwords = strings.Split(string(text), "\n")
	}
	if len(in.passwords) == 0 || in.passwords[0] == "" {
		return "", errors.New("standard input has no password; send one line for each user")
	}
	line := in.passwords[0]
	in.passwords = in.passwords[1:]
	return line, nil
}

func (in *optionInput) htpasswd(path string) (map[string]string, error) {
	text, name, err := in.ReadText(path, maxSiteFile)
	if err != nil {
		return nil, err
	}
	users, err := password.ParseHtpasswd(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if path != "-" {
		in.Notef("the site gets a copy of the users in %s; after you edit the file, pass --htpasswd again\n", name)
	}
	return users, nil
}

// noteOtherPasswords explains an --unset user that has no effect, because only paths have users.
func (a *Commands) noteOtherPasswords(c client.SiteConfig) {
	hasUsers := func(auth *client.SiteAuth) bool { return auth != nil && len(auth.Users) > 0 }
	var prefixes []string
	for _, prefix := range slices.Sorted(maps.Keys(c.Paths)) {
		if hasUsers(c.Paths[prefix].Auth) {
			prefixes = append(prefixes, prefix)
		}
	}
	if prefixes == nil || hasUsers(c.Auth) || a.JSON {
		return
	}
	a.Notef("note: --unset user leaves the passwords of %s, unless it follows --path\n", cmdutil.Join(prefixes))
}
